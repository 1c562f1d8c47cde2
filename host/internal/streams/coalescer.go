package streams

import "sync"

// A coalescer joins the small pieces that a source yields while earlier ones are being sent, because a packet costs
// about the same whatever its size. No piece waits for a later one. Only one goroutine may call write and wait.
type coalescer struct {
	send    func([]byte) // must not keep the bytes
	drained sync.WaitGroup

	mu       sync.Mutex
	pending  []byte
	taken    []byte
	draining bool
}

// write passes piece on, and does not keep it. It blocks if a packet's worth of bytes is waiting.
func (c *coalescer) write(piece []byte) {
	if len(piece) >= MaxBody/2 {
		c.wait()
		c.send(piece)
		return
	}
	added := c.add(piece)
	if !added {
		c.wait()
		c.add(piece)
	}
}

// wait returns when all pieces have been sent.
func (c *coalescer) wait() { c.drained.Wait() }

// add reports false if piece does not fit into the next packet.
func (c *coalescer) add(piece []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.pending)+len(piece) > MaxBody {
		return false
	}
	c.pending = append(c.pending, piece...)
	if !c.draining {
		c.draining = true
		c.drained.Go(c.drain)
	}
	return true
}

func (c *coalescer) drain() {
	for joined := c.take(); len(joined) > 0; joined = c.take() {
		c.send(joined)
	}
}

// take returns the pending bytes, which are valid until its next call.
func (c *coalescer) take() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.taken, c.pending = c.pending, c.taken[:0]
	c.draining = len(c.taken) > 0
	return c.taken
}
