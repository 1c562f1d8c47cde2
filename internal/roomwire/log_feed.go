package roomwire

import (
	"encoding/json"

	"github.com/hyroute/hyroute/internal/feedwire"
)

// EncodeFeedPage returns a page as an item of a feed. The numbers that change with each entry begin the body, so the
// head is sent and parsed only once.
func EncodeFeedPage(a LogAnswer, payload []byte) (head, body []byte) {
	body = feedwire.Numbers(a.Index, a.End, a.Trimmed, uint64(a.Info.Entries), uint64(a.Info.EntryBytes))
	a.Index = 0
	a.End = 0
	a.Trimmed = 0
	a.Info.Entries = 0
	a.Info.EntryBytes = 0
	head, _ = json.Marshal(a) // has only plain fields
	return head, append(body, payload...)
}

// ReadFeedPage completes a copy of an item's head from its body, and returns the payload.
func ReadFeedPage(a *LogAnswer, body []byte) (payload []byte, err error) {
	var entries, entryBytes uint64
	payload, err = feedwire.ReadNumbers(body, &a.Index, &a.End, &a.Trimmed, &entries, &entryBytes)
	a.Info.Entries = int(entries)
	a.Info.EntryBytes = int(entryBytes)
	return payload, err
}
