package httpapi

import (
	"context"
	"encoding/base64"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/rooms"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
	"github.com/hyroute/hyroute/runtime/message"
)

// valueMembers are the names of the JSON member that holds a value, indexed by the value's form.
var valueMembers = [...]string{
	message.Bytes: "bytes", message.Text: "text", message.JSON: "value", message.CBOR: "cbor",
}

type listedLog struct {
	Room    string    `json:"room"`
	Entries int       `json:"entries"`
	Bytes   int       `json:"bytes"`
	Written time.Time `json:"written"`
	Secret  bool      `json:"secret"`
}

func describeLog(d roomlog.Description) listedLog {
	written := d.Written.UTC().Truncate(time.Millisecond)
	return listedLog{d.Room, d.Entries, d.EntryBytes + d.SnapshotBytes, written, d.Secret}
}

var logListing = listing[listedLog]{
	field: "logs",
	figures: map[string]func(listedLog) float64{
		"entries": func(l listedLog) float64 { return float64(l.Entries) },
		"bytes":   func(l listedLog) float64 { return float64(l.Bytes) },
		"written": func(l listedLog) float64 { return float64(l.Written.UnixMilli()) },
	},
}

func (s *Service) listLogs(c *call) *response {
	filter, err := s.options.Rooms.AdmitListing(c.caller.login, c.query.Get("match"))
	if err != nil {
		return roomResponse(nil, err)
	}
	if refusal := logListing.checkSort(c); refusal != nil {
		return refusal
	}
	search := searchOf(c)
	matches := filter.Matches
	filter.Matches = func(room string) bool { return matches(room) && search.finds(room) }
	after := c.query.Get("after")
	if logListing.figure(c) == nil { // the logs have an index by name, so a page needs no other rows
		all := s.options.Logs.List(c.caller.login, filter, after)
		body := pageOf("logs", all, c.limit, func(d roomlog.Description) (string, any) { return d.Room, describeLog(d) })
		return jsonResponse(withWarning(body, filter.Warning))
	}
	page, _ := logListing.read(s, c, after, func(add func(string, listedLog)) (summary, error) {
		for d := range s.options.Logs.List(c.caller.login, filter, "") {
			add(d.Room, describeLog(d))
		}
		return nil, nil
	})
	return jsonResponse(withWarning(logListing.body(page), filter.Warning))
}

func (s *Service) appendToLog(c *call) pending {
	document := roomwire.IsDocument(c.name)
	trim := c.query.Get("trim")
	switch {
	case document && c.value.form != message.Bytes: // every editor would report the document as damaged
		return failure(415, "unsupported-payload", "", "the log of a Yjs document takes only updates, as %s",
			bytesType).done
	case document && len(c.value.body) == 0:
		return failure(400, "unsupported-payload", "", "the body is empty, and must be a Yjs update").done
	case c.query.Has("writer") != c.query.Has("number"):
		return failure(400, "bad-option", "bad-request", "give both writer and number, or neither").done
	case document && trim == "true":
		return failure(400, "bad-option", "bad-request", "the log of a Yjs document cannot be trimmed").done
	}
	entry := rooms.APIEntry{
		Form: c.value.form, Value: c.value.body, Whole: document || trim == "false",
		Writer: c.query.Get("writer"), Number: uint64(c.number),
		Reserve: func(size int) error { return c.reserve(s.options.Budget, size) },
	}
	ctx, cancel := context.WithTimeout(s.ctx, c.timeout)
	defer cancel()
	wait := s.options.Logs.Append(ctx, c.caller.login, c.name, entry)
	return func() *response { return roomResponse(wait()) }
}

func (s *Service) eraseEntries(c *call) *response {
	id := c.query.Get("id")
	user := c.query.Get("user")
	if len(c.query) != 1 || id+user == "" {
		return failure(400, "bad-option", "bad-request", "give either id or user, and not empty")
	}
	erased, err := s.options.Logs.Erase(s.ctx, c.caller.login, c.name, id, user)
	return roomResponse(map[string]int{"erased": erased}, err)
}

func (s *Service) deleteLog(c *call) *response {
	deleted, err := s.options.Logs.Delete(c.caller.login, c.name, c.query.Get("permanent") == "true")
	return roomResponse(map[string]bool{"deleted": deleted}, err)
}

func (s *Service) readLog(c *call) *response {
	reserve := func(size int) error { return c.reserve(s.options.Budget, size) }
	within := rooms.LogRange{After: c.query.Get("after"), Limit: c.limit, Before: c.query.Get("before")}
	switch {
	case c.query.Has("last") && (c.query.Has("after") || c.query.Has("limit") || c.query.Has("wait")):
		return failure(400, "bad-option", "bad-request", "last excludes after, limit and wait")
	case c.query.Has("last"):
		within.Last = c.limit
	case c.query.Has("before"):
		return failure(400, "bad-option", "bad-request", "before needs last, the number of entries")
	}
	within.Wait = c.wait > 0
	ctx, cancel := context.WithTimeout(s.ctx, c.wait)
	defer cancel()
	defer context.AfterFunc(c.request.Context(), cancel)() // a read has no outcome that a repeat must learn
	page, err := s.options.Logs.Read(ctx, c.caller.login, c.name, within, reserve)
	if err != nil {
		return roomResponse(nil, err)
	}
	size := 0
	for _, item := range page.Items {
		size += len(item.Value)/3*4 + len(item.Position) + len(item.User) + 128
	}
	if err := reserve(size); err != nil {
		return admissionFailure(err)
	}
	// The body is built by hand, because encoding/json would hold several copies of a large snapshot.
	body := append(make([]byte, 0, size+len(page.Position)+64), `{"items":[`...)
	for i, item := range page.Items {
		if i > 0 {
			body = append(body, ',')
		}
		body = appendItem(body, item)
	}
	body = message.AppendString(append(body, `],"position":`...), page.Position)
	body = strconv.AppendBool(append(body, `,"more":`...), page.More)
	return &response{status: 200, contentType: jsonType, body: append(body, "}\n"...)}
}

// appendItem appends an item as JSON. It writes an invalid item as a gap, because members can store anything, and that
// must not break the response.
func appendItem(b []byte, item rooms.LogItem) []byte {
	b = message.AppendString(append(b, `{"position":`...), item.Position)
	if item.Type == rooms.LogGap || item.Form > message.CBOR || item.Form == message.Text && !utf8.Valid(item.Value) ||
		item.Form == message.JSON && checkJSON(item.Value) != nil {
		return append(b, `,"type":"gap"}`...)
	}
	b = message.AppendString(append(b, `,"type":`...), item.Type)
	if item.ID != "" {
		b = message.AppendString(append(b, `,"id":`...), item.ID)
	}
	if item.Type == rooms.LogErased {
		return append(b, '}')
	}
	if !item.Time.IsZero() {
		b = message.AppendString(append(b, `,"time":`...), item.Time.UTC().Format(time.RFC3339Nano))
	}
	if item.User != "" {
		b = message.AppendString(append(b, `,"user":`...), item.User)
	}
	b = append(b, `,"`+valueMembers[item.Form]+`":`...)
	switch item.Form {
	case message.JSON:
		b = append(b, item.Value...)
	case message.Text:
		b = message.AppendString(b, string(item.Value))
	default:
		b = append(base64.StdEncoding.AppendEncode(append(b, '"'), item.Value), '"')
	}
	return append(b, '}')
}
