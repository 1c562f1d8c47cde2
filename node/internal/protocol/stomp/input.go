package stomp

import "github.com/hyroute/hyroute/node/internal/protocol/inbound"

// read reads a frame, and passes its memory charge on, so that the frame stays charged while later ones are read.
func (c *connection) read() inbound.Item[*Frame] {
	f, err := c.reader.Read()
	item := inbound.Item[*Frame]{Value: f, Err: err, Charge: c.reader.charge}
	c.reader.charge = inbound.Charge{Account: c.account}
	return item
}

// frameSize estimates the memory of a parsed frame.
func frameSize(f *Frame) int {
	size := 384 + len(f.Body)
	for _, h := range f.Headers {
		size += 32 + len(h.Key) + len(h.Value)
	}
	return size
}

// handleReadingAhead is handle. Any frame can wait for a peer node or a full queue, and ACKs behind it must not stop
// the deliveries meanwhile. Nothing else may overtake, so a client that needs no ACKs is simply not read.
func (c *connection) handleReadingAhead(f *Frame) (err error) {
	if !c.acknowledges {
		return c.handle(f)
	}
	c.input.Await(func() { err = c.handle(f) })
	return err
}

// overtake grants the credit of an ACK that is behind a waiting frame. The ACK itself takes effect in order: a client
// that sends a result and then acknowledges its cause must get that message again if the send fails.
func (c *connection) overtake(f *Frame) (handled bool, err error) {
	_, transacted := f.Get("transaction")
	if f.Command != "ACK" || transacted {
		return false, nil
	}
	c.subscriptionsMu.Lock()
	a, invalid := c.readAcknowledgement(f)
	s := c.bySerial[a.subscription]
	c.subscriptionsMu.Unlock()
	if invalid == nil && s != nil {
		s.creditEarly(a.number)
	}
	return false, nil
}
