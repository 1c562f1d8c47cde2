package native

import (
	"bytes"
	"errors"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/sendbatch"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/message"
)

// maxBatchTime ends a batch to a peer node, whose parts take a round trip each, long before its client gives up.
const maxBatchTime = 2 * time.Second

// sendBatch sends the parts of a request in order, until one is refused or maxBatchTime is over. It answers when all
// that it has sent have a result.
func (r *request) sendBatch(to destinations.Resolution) {
	parts, err := sendbatch.Parse(r.body)
	if err != nil {
		r.refuse(err)
		return
	}
	results := &batchResults{request: r, at: to.Destination.String(), confirmed: len(parts), open: 1}
	began := time.Now()
	sent := 0
	for i, part := range parts {
		done := make(chan struct{})
		results.begin()
		r.partOf(i, part).store(to, func(_ string, err error) {
			results.end(i, err)
			close(done)
		})
		// This node refuses at once, and only its confirmation waits for the disk. A peer node refuses later, but
		// requests to it have a task queue of their own.
		if to.Host != "" {
			<-done
		}
		sent++
		if results.failed() || time.Since(began) >= maxBatchTime {
			break
		}
	}
	results.endSending(sent)
}

// partOf returns the send for one part. It has an ID of its own, so that a repeated batch stores no part twice.
func (r *request) partOf(index int, part sendbatch.Part) *request {
	send := *r
	send.Text = part.Text
	send.body = bytes.Clone(part.Body) // the budget counts only this part, so it must not pin the others
	send.size = r.size - len(r.body) + len(part.Body)
	send.batchSize = r.size
	if r.ID != "" {
		send.ID = sendbatch.PartID(r.ID, index)
	}
	return &send
}

// batchResults collects the results of a batch's sends. It is safe for concurrent use.
type batchResults struct {
	request *request
	at      string

	mu        sync.Mutex
	open      int // sends without a result, and 1 while more may begin
	confirmed int // the parts before the first that failed
	err       error
}

func (b *batchResults) begin() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.open++
}

func (b *batchResults) failed() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.err != nil
}

// endSending records that no more than so many parts are sent.
func (b *batchResults) endSending(sent int) {
	b.mu.Lock()
	b.confirmed = min(b.confirmed, sent)
	b.mu.Unlock()
	b.end(sent, nil)
}

// end records the result of a part, and answers after the last.
func (b *batchResults) end(index int, err error) {
	b.mu.Lock()
	if err != nil && index < b.confirmed {
		b.confirmed = index
		b.err = err
	}
	b.open--
	last := b.open == 0
	b.mu.Unlock()
	if !last || errors.Is(b.err, journal.ErrStopped) { // only the next queue owner knows the result
		return
	}
	answer := message.DestinationAnswer{At: b.at, Count: b.confirmed}
	if b.err == nil {
		b.request.responder.Reply(200, answer) // the parts are stored
	} else {
		b.request.finish(answer, b.err)
	}
}
