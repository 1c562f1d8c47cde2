package httpapi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/fxamacker/cbor/v2"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/jsontext"
	"github.com/hyroute/hyroute/runtime/message"
)

const (
	jsonType  = "application/json"
	cborType  = "application/cbor"
	textType  = "text/plain; charset=utf-8"
	bytesType = "application/octet-stream"
	formType  = "application/x-www-form-urlencoded" // curl -d declares this for any body

	firstBuffer = 16 << 10
)

// cborChecker validates CBOR, with the nesting limit of the clients. The options are valid, so DecMode cannot fail.
var cborChecker, _ = cbor.DecOptions{
	MaxNestedLevels: 1000, MaxArrayElements: math.MaxInt32, MaxMapPairs: math.MaxInt32,
}.DecMode()

// A value is the body of a call, as receivers get it.
type value struct {
	form        message.Form
	contentType string // for consumers of queues and topics
	body        []byte
}

// reserve charges memory to the call, until it ends.
func (c *call) reserve(memory *budget.Budget, size int) error {
	err := memory.Reserve(budget.Buffers, size, c.charged)
	if err == nil {
		c.charged += size
	}
	return err
}

// readValue reads and checks the body.
func (c *call) readValue(memory *budget.Budget, limit int) *response {
	header := c.request.Header
	if coding := header.Get("Content-Encoding"); coding != "" && coding != "identity" {
		return failure(415, "unsupported-payload", "", "the Content-Encoding %.40q is not supported", coding)
	}
	body, refusal := c.readBody(memory, limit)
	if refusal != nil {
		return refusal
	}
	if c.route.pattern == batchPattern { // it is JSON whatever its type, and is checked as it is parsed
		c.value = value{message.JSON, jsonType, body}
		return nil
	}
	var err error
	switch c.value, err = valueOf(c.contentType(), body); {
	case errors.Is(err, errCharset):
		return failure(415, "unsupported-payload", "", "%v", err)
	case err != nil:
		return failure(400, "unsupported-payload", "", "%v", err)
	case len(c.value.body) > limit: // as UTF-8
		return tooBig(limit)
	case len(c.value.body) > len(body):
		if err := c.reserve(memory, len(c.value.body)-len(body)); err != nil {
			return admissionFailure(err)
		}
	}
	return nil
}

// contentType returns the body's media type. An untyped body for the log of a Yjs document counts as bytes, so that an
// update is not mistaken for text.
func (c *call) contentType() string {
	declared := c.request.Header.Get("Content-Type")
	if c.route.pattern == logPattern && roomwire.IsDocument(c.name) && (declared == "" || declared == formType) {
		return bytesType
	}
	return declared
}

// readBody reads the request body. It reserves memory as the body arrives, so a large Content-Length alone costs the
// node only the first buffer.
func (c *call) readBody(memory *budget.Budget, limit int) (body []byte, refusal *response) {
	length := c.request.ContentLength
	if length > int64(limit) {
		return nil, tooBig(limit)
	}
	most := int(length)
	if length < 0 {
		most = limit + 1
	}
	for len(body) < most {
		if len(body) == cap(body) {
			size := min(max(2*len(body), firstBuffer), most)
			if err := c.reserve(memory, size-len(body)); err != nil {
				return nil, admissionFailure(err)
			}
			body = append(make([]byte, 0, size), body...)
		}
		n, err := c.request.Body.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		if err == io.EOF {
			break
		} else if err != nil {
			return nil, unreadable(err)
		}
	}
	if len(body) > limit {
		return nil, tooBig(limit)
	}
	c.bodyRead.Store(true)
	if len(body) < cap(body) {
		body = bytes.Clone(body) // a queue is charged only for the length, not the capacity
	}
	return body, nil
}

func tooBig(limit int) *response {
	return failure(413, "too-big", "", "the body may have at most %d bytes", limit)
}

func unreadable(err error) *response {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return failure(408, "expired", "", "the body did not arrive in time")
	}
	return failure(400, "unsupported-payload", "", "the body cannot be read: %v", err)
}

func valueOf(contentType string, body []byte) (value, error) {
	kind, _, _ := strings.Cut(contentType, ";")
	kind = strings.ToLower(strings.TrimSpace(kind))
	switch {
	case !utf8.ValidString(contentType):
		return value{}, errors.New("the Content-Type is not valid UTF-8")
	case kind == "" || kind == formType:
		return guessValue(contentType, body)
	case kind == jsonType || strings.HasPrefix(kind, "application/") && strings.HasSuffix(kind, "+json"):
		body = withoutBOM(body)
		return value{message.JSON, contentType, body}, checkJSON(body) // RFC 8259 gives the charset no meaning
	case kind == cborType || strings.HasPrefix(kind, "application/") && strings.HasSuffix(kind, "+cbor"):
		if err := cborChecker.Wellformed(body); err != nil {
			return value{}, fmt.Errorf("the body is not valid CBOR: %w", err)
		}
		return value{message.CBOR, contentType, body}, nil
	case !strings.HasPrefix(kind, "text/"):
		return value{message.Bytes, contentType, body}, nil
	}
	contentType, body, err := toUTF8(contentType, body)
	if err == nil && !utf8.Valid(body) {
		err = errors.New("the text is not valid UTF-8; declare its charset, or send it as " + bytesType)
	}
	return value{message.Text, contentType, body}, err
}

// guessValue infers the form of a body without a type. Only an object or an array is JSON, because a text such as
// 12e345 need not mean a number. A body that begins like one must be valid; otherwise a quoting mistake in a shell
// would be delivered as a string, and JSON in another encoding as bytes.
func guessValue(contentType string, body []byte) (value, error) {
	_, body, err := toUTF8(contentType, body)
	if err != nil {
		return value{}, err
	}
	notJSON := checkJSON(withoutBOM(body))
	if notJSON == nil && bytes.IndexAny(bytes.TrimSpace(withoutBOM(body)), "{[") == 0 {
		return value{message.JSON, jsonType, withoutBOM(body)}, nil
	}
	start, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), body[:min(len(body), 1<<10)])
	start = bytes.TrimSpace(start)
	switch isText, likeJSON := utf8.Valid(body), bytes.IndexAny(start, "{[") == 0; {
	case likeJSON && isText:
		return value{}, fmt.Errorf("%w; to send it as a string, set the Content-Type text/plain", notJSON)
	case likeJSON:
		return value{}, errors.New("the body begins like JSON, but is not UTF-8; convert it, or send it as " +
			bytesType)
	case isText:
		return value{form: message.Text, body: body}, nil
	}
	return value{form: message.Bytes, body: body}, nil
}

func withoutBOM(body []byte) []byte { return bytes.TrimPrefix(body, []byte("\uFEFF")) }

func checkJSON(body []byte) error {
	s := jsontext.Scanner{JSON: body}
	s.Space()
	problem := s.Value(jsontext.MaxDepth)
	s.Space()
	if problem == "" && s.At < len(body) {
		problem = s.Unexpected("the end")
	}
	switch {
	case !utf8.Valid(body):
		return errors.New("the body is not valid UTF-8, as JSON must be")
	case problem != "":
		return errors.New("the body is not valid JSON: " + problem + s.Where())
	}
	return nil
}
