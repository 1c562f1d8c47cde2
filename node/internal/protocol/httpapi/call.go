package httpapi

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/hyroute/hyroute/runtime/message"
)

const (
	defaultTimeout = 10 * time.Second
	maxTimeout     = 5 * time.Minute
	maxInteger     = 1<<53 - 1
	maxKeyLength   = 255
	maxEntryNumber = 1e14
	defaultLimit   = 100
	maxLimit       = 1000
)

// A call is one HTTP request, and what has been read from it so far.
type call struct {
	request      *http.Request
	remote       string // the caller's address, also on the node that the call was forwarded to
	route        *route
	name, member string    // from the path
	escaped      [2]string // name and member before unescaping
	query        url.Values
	timeout      time.Duration
	wait         time.Duration              // how long a read of a log may wait for items
	number       int64                      // of a log's entry, in the sequence of its writer
	limit        int                        // the maximum number of items in a page
	message      message.DestinationRequest // the options of a send to a queue or topic
	optionBytes  int                        // the size of the options, which counts against the rate limits
	key          string                     // its Idempotency-Key
	value        value
	bodyRead     atomic.Bool // the body has been read to its end
	charged      int         // bytes reserved in the memory budget
	caller       *caller
	broadcasts   map[string]chan struct{} // for a batch, by room: closed when the latest broadcast ends
	// accepted is called once the caller has logged in. It is nil unless the call's socket counts as a pending login.
	accepted func()
	// record stores the Idempotency-Key with this response, and returns a function that undoes that. It may be nil.
	record func(*response) (undo func())
}

// token returns the bearer token, or "" for an anonymous call.
func (c *call) token() (string, *response) {
	header := c.request.Header.Get("Authorization")
	scheme, token, _ := strings.Cut(header, " ")
	token = strings.TrimSpace(token)
	if header != "" && (token == "" || !strings.EqualFold(scheme, "Bearer")) {
		return "", failure(401, "unauthorized", "login-required", `Authorization must be "Bearer " and a token`)
	}
	return token, nil
}

// readOptions reads the query and the Idempotency-Key.
func (c *call) readOptions() (err error) {
	c.timeout = defaultTimeout
	if c.route.pattern == askPattern {
		c.timeout = defaultQueueTimeout
	}
	c.limit = defaultLimit
	if keys := c.request.Header[keyHeader]; keys != nil && c.route.method != http.MethodGet {
		c.key = unquote(keys[0])
		if len(keys) > 1 || c.key == "" || len(c.key) > maxKeyLength {
			return fmt.Errorf("give one %s of 1 to %d bytes", keyHeader, maxKeyLength)
		}
	}
	c.optionBytes = len(c.request.URL.RawQuery)
	if c.optionBytes == 0 {
		return nil
	}
	if c.query, err = url.ParseQuery(c.request.URL.RawQuery); err != nil {
		return fmt.Errorf("the query is malformed: %w", err)
	}
	for name, values := range c.query {
		if !slices.Contains(c.route.options, name) {
			return fmt.Errorf("unknown option %.40q; this route takes %v", name, c.route.options)
		}
		if len(values) > 1 && name != "header" {
			return fmt.Errorf("the option %s is given more than once", name)
		}
		for _, text := range values {
			if err := c.setOption(name, text); err != nil {
				return fmt.Errorf("the option %s %w, got %.40q", name, err, text)
			}
		}
	}
	return checkTTL(&c.message)
}

func checkTTL(m *message.DestinationRequest) error {
	if m.TTL > 0 && m.TTL <= m.Delay {
		return fmt.Errorf("ttl counts from the send, so it must exceed delay (%d), got %d", m.Delay, m.TTL)
	}
	return nil
}

// quotedKey matches an RFC 8941 string, the form in which the IETF draft writes an Idempotency-Key.
var (
	quotedKey = regexp.MustCompile(`^"([^"\\]|\\["\\])+"$`)
	unescaper = strings.NewReplacer(`\"`, `"`, `\\`, `\`)
)

func unquote(key string) string {
	if !quotedKey.MatchString(key) {
		return key
	}
	return unescaper.Replace(key[1 : len(key)-1])
}

func (c *call) setOption(name, text string) (err error) {
	if !utf8.ValidString(text) {
		return errors.New("must be valid UTF-8")
	}
	var n int64
	switch m := &c.message; name {
	case "timeout":
		n, err = integer(text, 1, maxTimeout.Milliseconds())
		c.timeout = time.Duration(n) * time.Millisecond
	case "wait":
		n, err = integer(text, 0, maxTimeout.Milliseconds())
		c.wait = time.Duration(n) * time.Millisecond
	case "number":
		c.number, err = integer(text, 1, maxEntryNumber)
	case "writer":
		if text == "" {
			return errors.New("must not be empty")
		}
	case "ttl":
		m.TTL, err = integer(text, 1, maxInteger)
	case "delay":
		m.Delay, err = integer(text, 0, maxInteger)
	case "priority":
		n, err = integer(text, 0, 9)
		m.MessagePriority = new(int(n))
	case "limit", "last":
		n, err = integer(text, 1, maxLimit)
		c.limit = int(n)
	case "retain", "trim", "permanent":
		on, err := strconv.ParseBool(strings.ToLower(text))
		if err != nil {
			return errors.New("must be true or false")
		}
		m.Retain = m.Retain || on && name == "retain"
		c.query.Set(name, strconv.FormatBool(on)) // normalized, also for the digest
	case "header":
		key, value, found := strings.Cut(text, ":")
		if !found || key == "" {
			return errors.New("must be NAME:VALUE")
		}
		m.Headers = append(m.Headers, [2]string{key, value})
	case "group":
		m.Group = text
	case "lastValue":
		m.LastValue = text
	case "replyTo":
		m.ReplyTo = text
	case "correlationId":
		m.CorrelationID = text
	case "messageId":
		m.MessageID = text
	case "type":
		m.MessageType = text
	}
	return err
}

func integer(text string, least, most int64) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("must be an integer from %d to %d", least, most)
	}
	return n, nil
}

// digest returns a hash of what the call asks for. It leaves out the timeout, which may differ in a repeat.
func (c *call) digest() hash {
	c.query.Del("timeout")
	sum := sha256.New()
	if c.route.pattern == logPattern { // this path has several methods; stored digests of other paths omit the method
		fmt.Fprint(sum, c.route.method)
	}
	fmt.Fprintf(sum, "%q%q%q%q", c.route.pattern, c.name, c.member, c.query.Encode())
	fmt.Fprintf(sum, "%q%d ", c.value.contentType, c.value.form)
	sum.Write(c.value.body)
	return hash(sum.Sum(nil))
}
