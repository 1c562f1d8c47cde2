package mesh

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
)

const callIDSize = 8

// ErrGone means that a peer left before it replied. It may have carried out the call.
var ErrGone = errors.New("the other node is no longer reachable")

// Calls are requests between nodes, each with one reply.
type Calls struct {
	kind    Kind
	lastID  atomic.Uint64
	waiting sync.Map // chan []byte by call ID
}

// Calls sets up requests between nodes, and must be called before Start. The handler runs in a new goroutine for each
// request. Its reply arrives after any Table changes that it has made.
func (m *Mesh) Calls(handler func(from *Peer, request []byte) (reply []byte)) *Calls {
	return m.CallsOf(call, reply, handler)
}

// CallsOf is Calls for a further handler, whose records have their own kinds.
func (m *Mesh) CallsOf(call, reply Kind, handler func(from *Peer, request []byte) []byte) *Calls {
	c := &Calls{kind: call}
	m.Handle(call, func(from *Peer, record []byte) {
		if record := bytes.Clone(record); len(record) >= callIDSize {
			go func() { from.out.add(reply, true, record[:callIDSize], handler(from, record[callIDSize:])) }()
		}
	})
	m.Handle(reply, func(_ *Peer, record []byte) {
		if len(record) < callIDSize {
			return
		}
		if caller, ok := c.waiting.LoadAndDelete(binary.BigEndian.Uint64(record)); ok {
			caller.(chan []byte) <- bytes.Clone(record[callIDSize:])
		}
	})
	return c
}

// Call sends a request, however much is queued already, and waits for the reply.
func (c *Calls) Call(ctx context.Context, to *Peer, request []byte) ([]byte, error) {
	id := c.lastID.Add(1)
	replied := make(chan []byte, 1)
	c.waiting.Store(id, replied)
	defer c.waiting.Delete(id)
	to.out.add(c.kind, true, binary.BigEndian.AppendUint64(nil, id), request)
	select {
	case reply := <-replied:
		return reply, nil
	case <-to.ctx.Done():
		return nil, ErrGone
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
