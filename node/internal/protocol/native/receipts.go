package native

import (
	"time"

	"github.com/hyroute/hyroute/node/broker"
)

// A receiptMode says whether the session's acknowledgement of a delivery accepts it. That saves a request, but is safe
// only if nobody else could get the message: in a subscription that ends with its consumer.
type receiptMode uint8

const (
	noReceipts receiptMode = iota
	promptReceipts
	lazyReceipts // the client may delay a receipt, so that one covers several deliveries
)

// The most that a subscription may hold while it waits for a lazy receipt.
const (
	maxLazyMessages = 16
	maxLazyBytes    = 8 << 10
)

// lazyReceiptTime is how long a session may keep a lazy receipt back, with some time to write it.
const lazyReceiptTime = 300 * time.Millisecond

// AwaitReceipts lets the receipts for the latest acknowledgements leave before the node stops. Their workers would
// otherwise warn that those jobs may come again.
func (s *Service) AwaitReceipts() {
	s.mu.Lock()
	hasClients := len(s.clients) > 0
	s.mu.Unlock()
	if last := s.lastRelease.Load(); hasClients && last != nil {
		time.Sleep(lazyReceiptTime - time.Since(*last))
	}
}

// receiptModeFor chooses lazy receipts unless their messages would take a noticeable part of a topic's limits.
func receiptModeFor(s broker.Settings) receiptMode {
	if s.Messages > 0 && s.Messages < 64*maxLazyMessages || s.Bytes > 0 && s.Bytes < 64*maxLazyBytes {
		return promptReceipts
	}
	return lazyReceipts
}

// mayBeLazy reports whether no other message will wait for the receipt of a delivery. mu is held.
func (s *sessionSender) mayBeLazy(d *broker.Delivery) bool {
	if s.receipts == noReceipts && s.pull == nil { // only the accept counts
		return s.cons.transit.isLight() && !d.Again
	}
	few := len(s.pending) <= min(s.cons.window/4, maxLazyMessages)
	small := s.sent.bytes+len(d.Message.Body) <= maxLazyBytes
	return s.receipts == lazyReceipts && few && small && !d.Again && !s.cons.service.Budget.Above(50)
}

// acceptByReceipt accepts a delivery, unless the client has returned it.
func (s *sessionSender) acceptByReceipt(number uint64) {
	s.cons.settling.Lock()
	defer s.cons.settling.Unlock()
	d := s.take(number)
	if d == nil {
		return
	}
	if s.cons.expiry.mayBeSkipped(d) {
		s.cons.expiry.doubtful.add(number, d)
		s.cons.expiry.acceptLater(number)
	} else {
		d.Accept()
	}
	s.grant()
}

// assumeReceipts accepts the sent deliveries of a consumer that its client closes. Their receipts may still be under
// way, and the messages would otherwise be counted as dropped.
func (s *sessionSender) assumeReceipts() {
	if s.receipts == noReceipts {
		return
	}
	var sent []*broker.Delivery
	s.cons.source.Suspend()
	s.mu.Lock()
	for n := range s.pending {
		if d := s.sentDelivery(n); d != nil {
			sent = append(sent, d)
			delete(s.pending, n)
		}
	}
	s.mu.Unlock()
	for _, d := range sent {
		d.Accept()
	}
}
