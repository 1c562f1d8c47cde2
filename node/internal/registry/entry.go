package registry

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// maxExpires is the default and the maximum lifetime of an entry that is not refreshed.
const maxExpires = time.Hour

// A Request is the body of a message to the Domain Registry.
type Request struct {
	Resource  string          `json:"resource"`
	Value     json.RawMessage `json:"value"`
	Attribute string          `json:"attribute"`
}

// ParseRequest parses the body of a message to the registry.
func ParseRequest(body []byte) (*Request, *refusal.Error) {
	if len(body) == 0 {
		return nil, refusal.New(400, "body: missing")
	}
	r, refused := decodeRequest(body)
	if refused == nil && r.wrapsBody() {
		return decodeRequest(r.Value)
	}
	return r, refused
}

func decodeRequest(body []byte) (*Request, *refusal.Error) {
	var r Request
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, refusal.WrongField(err)
	}
	return &r, nil
}

// wrapsBody reports whether the request's value is itself a body, and not an entry. The client libraries send whatever
// the application gives them as body.value.
func (r *Request) wrapsBody() bool {
	var members struct{ Resource, Value, URL, HypertyID json.RawMessage }
	if r.Resource != "" {
		return false
	}
	if err := json.Unmarshal(r.Value, &members); err != nil {
		return false
	}
	isEntry := members.URL != nil || members.HypertyID != nil
	return !isEntry && (members.Resource != nil || members.Value != nil)
}

// URL returns the address of the entry or the user that the request is about.
func (r *Request) URL() (address.Address, *refusal.Error) {
	if r.Resource == "" {
		return address.Address{}, refusal.New(400, "body.resource: missing")
	}
	url, err := address.Parse(r.Resource)
	if err != nil {
		return address.Address{}, refusal.BadField("body.resource", err)
	}
	return url, nil
}

// entryFields holds the fields of an entry as a client sent them. Omitted fields are nil or zero.
type entryFields struct {
	url, runtime address.Address
	user         string
	live         *bool
	sessions     *bool
	expires      time.Duration
	extra        map[string]json.RawMessage
}

// reading maps each known JSON member of a request's value to its parser. Members with a nil parser are set by the
// node, and are ignored in requests.
var reading = map[string]func(*entryFields, json.RawMessage) error{
	"url":          func(f *entryFields, v json.RawMessage) error { return readAddress(v, &f.url) },
	"hypertyID":    func(f *entryFields, v json.RawMessage) error { return readAddress(v, &f.url) },
	"runtime":      func(f *entryFields, v json.RawMessage) error { return readAddress(v, &f.runtime) },
	"user":         func(f *entryFields, v json.RawMessage) error { return json.Unmarshal(v, &f.user) },
	"userID":       func(f *entryFields, v json.RawMessage) error { return json.Unmarshal(v, &f.user) },
	"status":       readStatus,
	"sessions":     readSessions,
	"expires":      readExpires,
	"startingTime": nil,
	"lastModified": nil,
}

// fields parses the request's value. The value is an object; in an update it may also be absent, or only the status.
func (r *Request) fields() (*entryFields, *refusal.Error) {
	f := &entryFields{}
	if len(r.Value) == 0 || string(r.Value) == "null" {
		return f, nil
	}
	if r.Value[0] == '"' && r.Attribute == "status" {
		if err := readStatus(f, r.Value); err != nil {
			return nil, refusal.New(400, "body.value: "+err.Error())
		}
		return f, nil
	}
	if err := json.Unmarshal(r.Value, &f.extra); err != nil {
		return nil, refusal.New(400, "body.value: not an object")
	}
	for name, read := range reading {
		value, ok := f.extra[name]
		if !ok {
			continue
		}
		delete(f.extra, name)
		if read == nil {
			continue
		}
		if err := read(f, value); err != nil {
			if _, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
				err = errors.New("wrong JSON type")
			}
			return nil, refusal.New(400, "body.value."+name+": "+err.Error())
		}
	}
	return f, nil
}

func readAddress(v json.RawMessage, into *address.Address) error {
	var text string
	if err := json.Unmarshal(v, &text); err != nil {
		return err
	}
	a, err := address.Parse(text)
	if err != nil {
		return errors.New(refusal.Cause(err))
	}
	if !into.IsZero() && *into != a {
		return errors.New("url and hypertyID differ")
	}
	*into = a
	return nil
}

func readStatus(f *entryFields, v json.RawMessage) error {
	var text string
	if err := json.Unmarshal(v, &text); err != nil {
		return err
	}
	live := text == "live" || text == "created"
	if !live && text != "disconnected" && text != "dead" {
		return errors.New("expected live or disconnected")
	}
	f.live = &live
	return nil
}

func readSessions(f *entryFields, v json.RawMessage) error {
	sessions := string(v) == "1"
	if !sessions && string(v) != "0" {
		return errors.New("expected 0 or 1")
	}
	f.sessions = &sessions
	return nil
}

func readExpires(f *entryFields, v json.RawMessage) error {
	seconds, err := strconv.ParseUint(string(v), 10, 63)
	if err != nil || seconds == 0 {
		return errors.New("expected a positive whole number of seconds")
	}
	f.expires = maxExpires
	if seconds < uint64(maxExpires/time.Second) {
		f.expires = time.Duration(seconds) * time.Second
	}
	return nil
}

// apply copies the fields that the client sent into e. It fails if the user and the custom data exceed limit bytes.
func (f *entryFields) apply(e *engine.Entry, limit int) (*engine.Entry, error) {
	if f.user != "" {
		e.User = f.user
	}
	if f.live != nil {
		e.Live = *f.live
	}
	if f.sessions != nil {
		e.Sessions = *f.sessions
	}
	if f.expires != 0 {
		e.Expires = f.expires
	}
	if len(f.extra) > 0 {
		all := map[string]json.RawMessage{}
		if len(e.Extra) > 0 {
			if err := json.Unmarshal(e.Extra, &all); err != nil {
				return nil, err
			}
		}
		maps.Copy(all, f.extra)
		extra, err := json.Marshal(all)
		if err != nil {
			return nil, err
		}
		e.Extra = extra
	}
	if len(e.Extra)+len(e.User) > limit {
		return nil, refusal.New(400, "body.value: longer than "+strconv.Itoa(limit)+" bytes (limits.entrySize)")
	}
	return e, nil
}

func alive(e *engine.Entry, now time.Time) bool { return e.Live && now.Before(e.Ends()) }

func statusText(live bool) string {
	if live {
		return "live"
	}
	return "disconnected"
}

// appendEntry appends the JSON that clients receive for an entry.
func appendEntry(b []byte, e *engine.Entry, now time.Time) []byte {
	text := func(name, value string) {
		b = append(append(append(b, `,"`...), name...), `":`...)
		b = message.AppendString(b, value)
	}
	b = append(b, '{')
	extra := e.Extra
	if imitatesKnownMember(extra) { // custom data goes first: case-insensitive parsers keep the last member
		b = append(append(b, extra[1:len(extra)-1]...), ',')
		extra = nil
	}
	b = message.AppendString(append(b, `"url":`...), e.URL.String())
	if e.URL.Scheme() == "hyperty" {
		text("hypertyID", e.URL.String())
	}
	if e.User != "" {
		text("userID", e.User)
	}
	text("runtime", e.Runtime.String())
	text("status", statusText(alive(e, now)))
	if e.Sessions {
		b = append(b, `,"sessions":1`...)
	}
	b = strconv.AppendInt(append(b, `,"expires":`...), int64(e.Expires/time.Second), 10)
	text("startingTime", e.Created.UTC().Format(time.RFC3339))
	text("lastModified", e.Modified.UTC().Format(time.RFC3339))
	if len(extra) > len("{}") {
		return append(append(b, ','), extra[1:]...)
	}
	return append(b, '}')
}

// imitatesKnownMember reports whether custom data has a member that differs from a known one only in letter case, such
// as "Runtime". The node has not validated such a member.
func imitatesKnownMember(extra []byte) bool {
	var members map[string]json.RawMessage
	if len(extra) == 0 || json.Unmarshal(extra, &members) != nil {
		return false
	}
	for name := range members {
		for known := range reading {
			if strings.EqualFold(name, known) {
				return true
			}
		}
	}
	return false
}

// entryBody returns the response body for a read of one entry.
func entryBody(e *engine.Entry, now time.Time) []byte {
	return readBody(appendEntry([]byte(`,"value":`), e, now), alive(e, now))
}

func readBody(value []byte, live bool) []byte {
	if live {
		return append(append([]byte(`{"code":200`), value...), '}')
	}
	return refusal.New(408, "Temporarily Unavailable").Body(string(value))
}

// entriesBody returns the response body for a read of a user's entries, or an error body if they exceed limit bytes.
func entriesBody(found []engine.Entry, now time.Time, limit int) []byte {
	if len(found) == 0 {
		return refusal.New(404, "no such entry").Body("")
	}
	value := []byte(`,"value":{`)
	for i := range found {
		if i > 0 {
			value = append(value, ',')
		}
		value = append(message.AppendString(value, found[i].URL.String()), ':')
		value = appendEntry(value, &found[i], now)
		if len(value) > limit {
			return refusal.OverLimit(503, &auth.LimitError{Limit: "limits.sendBuffer", Value: limit}).Body("")
		}
	}
	return readBody(append(value, '}'), slices.ContainsFunc(found, func(e engine.Entry) bool { return alive(&e, now) }))
}
