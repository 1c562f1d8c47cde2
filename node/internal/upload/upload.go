package upload

import (
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/frame"
)

const (
	freeBytes = 64 << 10        // this much of each message passes without waiting
	maxTurn   = 2 * time.Second // so that a slow sender does not hold up the others
	maxDelay  = 2 * time.Second // longest delay of one frame, so that its connection does not look dead
)

// A Gate admits the frames of all connections. The zero value is ready to use.
type Gate struct {
	mu    sync.Mutex
	bytes int       // of all unfinished messages
	line  []*Meter  // the queue of senders; the first has the turn
	since time.Time // when the current turn began
}

// A Meter tracks one connection's unfinished message. Only that connection's reader goroutine uses it.
type Meter struct {
	stream  uint32
	next    uint64 // the highest chunk number admitted, plus one
	refused bool   // the chunk numbered next was refused, and later ones must not overtake it
	bytes   int
	turn    chan struct{} // closed when the sender's turn begins; nil if it is not queued. Guarded by Gate.mu.
}

// Admit reports whether a session frame may pass. It blocks for up to maxDelay while another sender has the turn, and
// then refuses the frame if unfinished messages use a quarter of the budget. The session resends a refused frame.
func (g *Gate) Admit(b *budget.Budget, m *Meter, f []byte) bool {
	if b == nil {
		return true
	}
	h, payload, err := frame.ReadRelayed(f)
	if err != nil || len(h.Chunks) == 0 {
		return true // the receiver buffers nothing of such a frame
	}
	if h.Long {
		h.Tag = frame.Tag(h.Hello.Src, h.Hello.Dst)
	}
	if h.Tag != m.stream {
		if payload == 0 || wholeMessages(h.Chunks) {
			return true // traffic on other lanes says nothing about the unfinished message
		}
		m.stream = h.Tag
		m.next = h.First
		m.refused = false
	}
	end := h.First + uint64(len(h.Chunks))
	if end <= m.next {
		return true // a retransmission takes no more memory
	}
	m.refused = m.refused && h.First > m.next || m.bytes >= freeBytes && !g.await(b, m)
	if m.refused {
		return false
	}
	for i, chunk := range h.Chunks {
		switch {
		case h.First+uint64(i) < m.next:
		case chunk.Flags&(frame.End|frame.Tomb) != 0:
			g.Release(b, m)
		case chunk.Length > 0:
			g.charge(b, m, chunk.Length)
		}
	}
	m.next = end
	return true
}

// wholeMessages reports whether chunks neither continue a message nor leave one unfinished.
func wholeMessages(chunks []frame.Chunk) bool {
	return !slices.ContainsFunc(chunks, func(c frame.Chunk) bool {
		return !c.Flags.Control() && c.Flags&(frame.Begin|frame.End) != frame.Begin|frame.End
	})
}

// await waits at most maxDelay for a sender's turn, and reports whether the sender may continue.
func (g *Gate) await(b *budget.Budget, m *Meter) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if int64(g.bytes) < b.Limit()/8 {
		return true
	}
	if m.turn == nil {
		m.turn = make(chan struct{})
		g.line = append(g.line, m)
		if len(g.line) == 1 {
			g.beginTurn()
		}
	}
	if turn := m.turn; g.line[0] != m {
		g.mu.Unlock()
		select {
		case <-turn:
		case <-time.After(maxDelay):
		}
		g.mu.Lock()
	}
	spare := int64(g.bytes) < b.Limit()/4
	if spare && m.turn != nil && g.line[0] != m && time.Since(g.since) >= maxTurn {
		g.leaveLine(g.line[0])
	}
	return spare || m.turn != nil && g.line[0] == m
}

func (g *Gate) beginTurn() {
	g.since = time.Now()
	close(g.line[0].turn)
}

func (g *Gate) leaveLine(m *Meter) {
	i := slices.Index(g.line, m)
	g.line = slices.Delete(g.line, i, i+1)
	m.turn = nil
	if i == 0 && len(g.line) > 0 {
		g.beginTurn()
	}
}

func (g *Gate) charge(b *budget.Budget, m *Meter, n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.bytes += n
	m.bytes += n
	b.Charge(budget.Buffers, n)
}

// Release returns the memory of a connection's unfinished message to the budget, and ends its turn. Call it when the
// connection ends.
func (g *Gate) Release(b *budget.Budget, m *Meter) {
	if m.bytes == 0 {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	b.Release(budget.Buffers, m.bytes)
	g.bytes -= m.bytes
	m.bytes = 0
	if m.turn != nil {
		g.leaveLine(m)
	}
}
