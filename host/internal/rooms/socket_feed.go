package rooms

import (
	"bytes"
	"context"
	"encoding/hex"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/roomwire"
)

// reportDelay is how long a member may wait before it reports a packet that is not prompt.
const reportDelay = time.Second

// A socketFeed receives the packets that the node writes straight to the socket under one key, and reports the member's
// position.
type socketFeed struct {
	m     *Membership
	epoch uint64
	close func()

	receiving sync.Mutex // guards cipher; the readers of two connections may overlap
	cipher    *feedwire.Cipher

	mu     sync.Mutex // guards the following
	last   feedwire.Header
	report func([]byte) // sends on the connection of the last packet; nil once that packet is reported
	timing bool         // a delayed report is scheduled
}

// openSocketFeed begins the feed that a welcome offers. It returns nil if there is none that the member can use.
func openSocketFeed(m *Membership, epoch uint64, welcome *roomwire.Event) *socketFeed {
	feeds := m.port.Feeds()
	if feeds == nil || welcome.Feed == 0 {
		return nil
	}
	key, err := hex.DecodeString(welcome.Key)
	if err != nil || len(key) == 0 && feeds.Mode() == feedwire.Encrypted {
		return nil
	}
	cipher, err := feedwire.NewCipher(key)
	if err != nil {
		return nil
	}
	f := &socketFeed{m: m, epoch: epoch, cipher: cipher}
	open, cancel := context.WithCancel(m.alive)
	f.close = cancel
	context.AfterFunc(open, feeds.Listen(welcome.Feed, f.receive))
	if len(key) > 0 {
		f.limitKeyAge(open)
	}
	return f
}

// receive applies a packet. It drops one that is unreadable or out of sequence, which the node then repeats in the
// session.
func (f *socketFeed) receive(envelope []byte, report func([]byte)) {
	f.receiving.Lock()
	defer f.receiving.Unlock()
	header, data, err := f.cipher.Open(envelope)
	if err != nil || header.Index == 0 || f.m.alive.Err() != nil {
		return
	}
	records, err := roomwire.ReadRecords(data)
	if err != nil {
		return
	}
	defer roomwire.Recycle(records)
	for i := range records { // events outlive the envelope
		records[i].Batch.Body = bytes.Clone(records[i].Batch.Body)
	}
	applied := f.m.applyFeed(roomwire.Feed{Epoch: f.epoch, Index: header.Index, Records: records}, f)
	f.m.reportProblem()
	if applied {
		f.m.registration.lastSocketPacket.Store(new(f.m.port.Now()))
		f.advance(header, report)
	}
}

func (f *socketFeed) advance(header feedwire.Header, report func([]byte)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.last = header
	f.report = report
	if header.Prompt {
		f.sendReport()
	} else if !f.timing {
		f.timing = true
		f.m.port.After(reportDelay, f.reportLate)
	}
}

func (f *socketFeed) reportLate() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.timing = false
	f.sendReport()
}

// sendReport reports the last packet, unless that is done. The caller must hold f.mu.
func (f *socketFeed) sendReport() {
	if f.report != nil {
		f.report(f.last.Append(nil))
		f.report = nil
	}
}
