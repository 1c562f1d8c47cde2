package host

import (
	"context"
	"slices"
	"time"

	"github.com/hyroute/hyroute/p2p"
	"github.com/hyroute/hyroute/runtime/engine"
)

// maxLogEntries is the maximum number of entries in the log of path changes, and in the log of routing decisions.
const maxLogEntries = 256

// appendToLog appends an entry to a log, and drops the oldest entry if the log is full.
func appendToLog[T any](log []T, entry T) []T {
	if len(log) == maxLogEntries {
		log = slices.Delete(log, 0, 1)
	}
	return append(log, entry)
}

// Stats are a runtime's counters since it started, and its current backlog.
type Stats struct {
	Sessions []SessionStats
	Peers    []PeerStats
	Paths    []PathTaken // the latest 256 path changes, oldest first
	Dropped  uint64      // frames that could not be used
	Rooms    []RoomStats
	Waiting  int // messages and events that have arrived, and wait for a listener, a consumer or a room's reader
}

// RoomStats describe one membership in a room.
type RoomStats struct {
	Name    string
	Members int
	Direct  bool   // this member sends a copy to each other member itself
	Reason  string // why it sends to the node instead (docs/troubleshooting.md#why-is-a-room-relayed)
	Waiting int    // events that the application has not read
}

// SessionStats are the statistics of one session, which is one lane to one peer.
type SessionStats struct {
	Session        uint64 // the session's number
	Peer           string // runtime URL
	Lane           string
	Path           Path          // the path in use
	RTT            time.Duration // round-trip time of that path; 0 if not measured
	Acknowledged   uint64        // messages that the peer has acknowledged
	Resent         uint64        // retransmitted chunks of messages
	Repeated       uint64        // duplicate chunks that were received and dropped
	Queued         int           // bytes that wait to be sent
	Unacknowledged int           // bytes that were sent and are not acknowledged
}

// PeerStats are the statistics of one direct connection.
type PeerStats struct {
	Peer string // runtime URL
	p2p.Stats
}

// PathTaken records that a session moved to another path.
type PathTaken struct {
	At       time.Time
	Peer     string // runtime URL
	Session  uint64
	From, To Path
	Reason   string
}

// Stats returns the runtime's statistics.
func (r *Runtime) Stats(ctx context.Context) (Stats, error) {
	var stats Stats
	var peers []*peerStub
	ask := func(l *loop, job uint64) { l.tell(&engine.StatsAsked{Job: job}) }
	err := r.query(ctx, newQuery(ask, func(l *loop, effect engine.Effect) bool {
		if e, ok := effect.(*engine.SessionStats); ok {
			stats.Sessions = append(stats.Sessions, SessionStats{
				Session: e.Session, Peer: e.Peer.String(), Lane: e.Lane, Path: Path(e.Path),
				RTT:          milli(engine.Instant(e.RTT)),
				Acknowledged: e.Acknowledged, Resent: e.Resent, Repeated: e.Repeated,
				Queued: e.Queued, Unacknowledged: e.Unacknowledged,
			})
			return false
		}
		stats.Dropped = effect.(*engine.Stats).Dropped
		stats.Paths = l.queries.pathsTaken()
		for _, e := range l.endpoints.all() {
			stats.Waiting += e.mailbox.length()
		}
		peers = l.transports.peerStubs()
		return true
	}))
	if err != nil {
		return Stats{}, err
	}
	for _, p := range peers {
		if s, ok := p.stub.Stats(); ok { // Stats may block, so it is called outside the loop
			stats.Peers = append(stats.Peers, PeerStats{p.peer.String(), s})
		}
	}
	stats.Waiting += r.layers.queues.Waiting()
	for _, room := range r.layers.rooms.Stats() {
		if room.Reason == "direct-limit" && r.options.NoDirect {
			room.Reason = "no-webrtc"
		}
		stats.Rooms = append(stats.Rooms, RoomStats(room))
		stats.Waiting += room.Waiting
	}
	return stats, nil
}

// pathHistory is the log of path changes.
type pathHistory struct {
	taken []PathTaken
	last  map[uint64]Path // the current path, by session number
}

func (p *pathHistory) add(e *engine.PathChanged, at time.Time) {
	from, ok := p.last[e.Session]
	if !ok {
		from = Relay // every session starts on the relay
	}
	if p.last == nil || len(p.last) > maxLogEntries {
		p.last = map[uint64]Path{}
	}
	p.last[e.Session] = Path(e.Path)
	p.taken = appendToLog(p.taken, PathTaken{
		At: at, Peer: e.Peer.String(), Session: e.Session, From: from, To: Path(e.Path), Reason: e.Reason,
	})
}
