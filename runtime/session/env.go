package session

import (
	"github.com/hyroute/hyroute/internal/congestion"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/internal/pool"
	"github.com/hyroute/hyroute/runtime/internal/random"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// env is all that peers, paths, sessions and their parts may use of their Table. It does not lead to the table's
// indexes.
type env struct {
	numbers       Numbers
	congestion    congestion.Settings
	self          address.Address
	relayOnly     bool   // see Table.SetRelayOnly
	wall          uint64 // wall clock at time 0
	now           uint64
	step          uint64 // counts the calls of Table.Advance
	socketMovedAt uint64 // see Table.SocketMoved
	random        *random.Source
	runID         uint64 // the highest run ID in use so far; see incarnation.go
	ids           uint64 // the last ID given to a peer, a session or a message
	actions       []Action

	// Each of these lets a part ask the table for one thing.
	work        workList                   // to visit a peer in a Flush
	changes     snapshot.List              // to put a peer in the next record; see mark
	deadlines   deadlineQueue              // to expire a message
	windows     [2]windowPool              // to resize a window, by direction
	server      serverState                // to count a peer as gone or live
	leftLongAgo func(address.Address) bool // whether a peer's handle may go to another; see peerIndex.leftLongAgo

	// Storage that is reused to avoid allocations.
	chunks []frame.Chunk
	spare  pool.Spare[*message]
	pooled pooledActions
}

func (v *env) act(a Action) { v.actions = append(v.actions, a) }

func (v *env) id() uint64 {
	v.ids++
	return v.ids
}

// mark notes that the peer may differ from the last record. A peer is marked when Flush visits it, so code that
// schedules a peer needs no mark. Nor does code that gets the peer from peerIndex.findOrAdd, inOrder or behind.
func (v *env) mark(p *peer) { v.changes.Mark(p.id, p) }

// markSession is mark for one session. Flush marks the active sessions of each peer that it visits. Code that touches a
// session or its peer needs no mark either, nor does code that gets the session from peer.allSessions.
func (v *env) markSession(s *Session) {
	v.mark(s.peer)
	s.peer.sessionChanges.MarkKey(s.partKey)
}

// pooledActions holds pooled actions and the buffers that they refer to. All are valid until the next Advance.
type pooledActions struct {
	arrived  pool.Pool[*Arrived]
	settled  pool.Pool[*Settled]
	hold     pool.Pool[*Hold]
	transmit pool.Pool[*Transmit]
	heads    []byte
	parts    []Part
}

func (l *pooledActions) reset() {
	l.arrived.Reset()
	l.settled.Reset()
	l.hold.Reset()
	l.transmit.Reset()
	l.heads = l.heads[:0]
	l.parts = l.parts[:0]
}
