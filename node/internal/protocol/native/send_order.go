package native

import (
	"hash/maphash"
	"strconv"
	"strings"
	"sync"

	"github.com/hyroute/hyroute/runtime/address"
)

// maxOrderedSenders bounds each of the two maps of sendOrder. An evicted sender only has to repeat its unanswered
// sends.
const maxOrderedSenders = 16_384

// sendOrder keeps a client's pipelined sends from overtaking earlier ones that were lost in a restart of the node.
// Such a client numbers its request IDs as PREFIX-N, and names its latest unanswered send in each request.
type sendOrder struct {
	mu            sync.Mutex
	recent, older map[uint64]uint64 // the highest number admitted, by the hash of an orderedSender
}

// senderSeed hashes the senders, so that those who have left take little memory.
var senderSeed = maphash.MakeSeed()

type orderedSender struct {
	runtime address.Address
	prefix  string
}

func splitID(id string) (prefix string, number uint64) {
	prefix, digits, numbered := strings.Cut(id, "-")
	if numbered && len(id) <= maxRequestID {
		number, _ = strconv.ParseUint(digits, 10, 64)
	}
	return prefix, number
}

// admit reports whether this run of the node has seen afterID, the send that id must follow. If so, it records id.
func (o *sendOrder) admit(runtime address.Address, id, afterID string) bool {
	prefix, number := splitID(id)
	if number == 0 {
		return true
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	sender := maphash.Comparable(senderSeed, orderedSender{runtime, prefix})
	highest := max(o.recent[sender], o.older[sender])
	if _, after := splitID(afterID); after > highest {
		return false
	}
	if o.recent == nil || len(o.recent) == maxOrderedSenders {
		o.older = o.recent
		o.recent = map[uint64]uint64{}
	}
	o.recent[sender] = max(highest, number)
	return true
}
