package rooms

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/node/internal/feed"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	feedTimeout = time.Minute            // a member whose session moves nothing for so long is lost
	reportDelay = 250 * time.Millisecond // how long a progress report waits for a packet to carry it
)

// A feeder has what the feeds of all members share.
type feeder struct {
	*feed.Feeder
	service *Service
	runtime *host.Runtime
	from    address.Address
	bulk    bulkPackets

	// Service.mu guards these fields.
	unreported []*member // members whose progress report waits for reportDelay
	deliveries uint64
}

func newFeeder(s *Service, runtime *host.Runtime, from address.Address) *feeder {
	o := feed.Options{Locked: s.locked, Hub: s.options.Feeds, Connections: s.options.Connections, ManualKeys: true}
	f := &feeder{Feeder: feed.NewFeeder(o), service: s, runtime: runtime, from: from}
	f.bulk.byMember = map[string]int{}
	return f
}

func (f *feeder) reportLater(m *member) {
	f.unreported = append(f.unreported, m)
	if len(f.unreported) == 1 {
		f.service.after(reportDelay, func() {
			for _, m := range f.unreported {
				m.feed.reportNow()
			}
			f.unreported = nil
		})
	}
}

// noteConnection records that a socket has opened or ended. It runs under a lock of the node.
func (f *feeder) noteConnection(runtime address.Address, connected bool) {
	f.Later(func() { f.service.connectionChanged(connectionChange{runtime, connected}) })
}

// bulkPackets counts the unfinished packets on the bulk lane by member ID. They can outlast their membership.
type bulkPackets struct {
	mu       sync.Mutex
	byMember map[string]int
}

func (b *bulkPackets) add(id string, change int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.byMember[id] += change
	if b.byMember[id] == 0 {
		delete(b.byMember, id)
	}
}

func (b *bulkPackets) has(id string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.byMember[id] > 0
}
