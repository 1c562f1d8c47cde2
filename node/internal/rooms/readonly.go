package rooms

import (
	"strings"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/runtime/message"
)

// The messages of Yjs providers that cannot change a document (docs/internals/yjs-protocol.md).
const (
	yjsSuffix      = ".yjs"
	yjsPull        = 0
	yjsAwareness   = 4
	yjsEmptyAnswer = "\x02\x03\x00\x00"
)

// readOnlyPart returns the messages of a read-only member's batch that may be delivered. These are only the messages
// that a Yjs provider needs to read a document. The node has to filter, because released providers apply every update
// that they receive.
func readOnlyPart(r *room, b *roomwire.Batch) (body []byte) {
	if !strings.HasSuffix(r.name, yjsSuffix) {
		return nil
	}
	// A released provider waits for the answer of an older member, even if no other member can have written anything.
	toOldestWriter := false
	if b.To != 0 { // a broadcast needs no search through the members
		oldest := r.oldestWriter()
		toOldestWriter = oldest != nil && b.To == oldest.number
	}
	for rest := b.Body; len(rest) > 0; {
		form, value, next := roomwire.NextMessage(rest)
		rest = next
		if form != message.Bytes || len(value) < 2 {
			continue
		}
		if value[0] == yjsPull || value[0] == yjsAwareness || toOldestWriter && string(value) == yjsEmptyAnswer {
			body = roomwire.AppendMessage(body, form, value)
		}
	}
	return body
}
