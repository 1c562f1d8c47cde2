package message

import (
	"errors"
	"strconv"
	"unicode/utf8"

	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/jsontext"
)

// Form is the encoding of a Content's body.
type Form uint8

// The forms of a body.
const (
	Bytes Form = iota
	Text       // UTF-8
	JSON       // one JSON value
	CBOR       // one CBOR data item (RFC 8949); the host checks that it is well-formed
)

const (
	formMask     = 3
	flagRequest  = 1 << 2
	flagResponse = 1 << 3
)

// MaxNumber is the largest ID or Code of a Content. It is the largest number that a varint holds (frame.MaxVarint).
const MaxNumber = 1<<62 - 1

// A Content is one message as a session carries it, without the sender's and recipient's addresses.
type Content struct {
	Form     Form
	Request  bool   // the sender expects a response with the same ID
	Response bool   // the message answers the request with the same ID
	ID       uint64 // set in a request or a response
	Code     uint64 // status of a response, as in HTTP; the application chooses it
	Type     Type   // one of the types up to Event; a label for the application, independent of Request and Response
	Body     []byte
}

var (
	errContentShort = errors.New("message: content ends too early")
	errContentFlags = errors.New("message: content has unknown flags")
	errContentBoth  = errors.New("message: content is both request and response")
	errContentType  = errors.New("message: type of content is not in 0..10")
	errContentText  = errors.New("message: text body of content is not UTF-8")
	errContentJSON  = errors.New("message: JSON body of content is not JSON")
)

// Append appends the encoding of c to b. If ReadContent would reject c, or a number exceeds MaxNumber, Append returns b
// unchanged and an error.
func (c *Content) Append(b []byte) ([]byte, error) {
	if c.Form > CBOR {
		return b, errors.New("message: unknown content form " + strconv.Itoa(int(c.Form)))
	}
	if c.ID > MaxNumber || c.Code > MaxNumber {
		return b, errors.New("message: id or code of content is above 2^62-1")
	}
	if err := c.check(); err != nil {
		return b, err
	}
	flags := byte(c.Form)
	if c.Request {
		flags |= flagRequest
	}
	if c.Response {
		flags |= flagResponse
	}
	b = append(b, flags, byte(c.Type))
	if c.Request || c.Response {
		b = frame.AppendVarint(b, c.ID)
	}
	if c.Response {
		b = frame.AppendVarint(b, c.Code)
	}
	return append(b, c.Body...), nil
}

// ReadContent parses a Content and validates a text or JSON body. The body shares memory with b.
func ReadContent(b []byte) (Content, error) {
	if len(b) < 2 {
		return Content{}, errContentShort
	}
	flags := b[0]
	if flags&^(formMask|flagRequest|flagResponse) != 0 {
		return Content{}, errContentFlags
	}
	c := Content{
		Form:     Form(flags & formMask),
		Request:  flags&flagRequest != 0,
		Response: flags&flagResponse != 0,
		Type:     Type(b[1]),
	}
	b = b[2:]
	for _, number := range [...]struct {
		wanted bool
		to     *uint64
	}{{c.Request || c.Response, &c.ID}, {c.Response, &c.Code}} {
		if !number.wanted {
			continue
		}
		v, n := frame.Varint(b)
		if n == 0 {
			return Content{}, errContentShort
		}
		*number.to = v
		b = b[n:]
	}
	c.Body = b
	if err := c.check(); err != nil {
		return Content{}, err
	}
	return c, nil
}

func (c *Content) check() error {
	switch {
	case c.Request && c.Response:
		return errContentBoth
	case c.Type > Event:
		return errContentType
	case c.Form == Text && !utf8.Valid(c.Body):
		return errContentText
	case c.Form == JSON && !jsontext.Valid(c.Body):
		return errContentJSON
	case c.Form == CBOR && len(c.Body) == 0:
		return errContentShort
	}
	return nil
}
