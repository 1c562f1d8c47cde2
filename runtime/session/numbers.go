package session

import "github.com/hyroute/hyroute/internal/congestion"

// Numbers are the timers and limits (session.md 4.6). Times are in milliseconds, sizes in bytes.
type Numbers struct {
	AckDelay     uint64 // longest delay of an acknowledgement
	AckLater     uint64 // longest delay if the frame had ACK-LATER; 0: neither set nor honour that flag
	AckPause     uint64 // least time between the last frame and the acknowledgement of a taken message
	AckStream    uint64 // replaces AckPause in a burst, where one acknowledgement should cover many messages
	AckChunks    int    // number of received chunks that triggers an acknowledgement
	AckBytes     int    // number of received bytes that triggers an acknowledgement
	AckTaking    uint64 // how long an early acknowledgement waits for listeners to take the messages
	MinRTO       uint64 // initial retransmission timeout
	MaxRTO       uint64 // limit of the retransmission timeout's backoff
	FullPause    uint64 // first pause after the node's queue to the peer was full; doubles each time
	Ping         uint64 // interval between PINGs while traffic flows
	Lease        uint64 // how long a path is trusted after an answered PING was sent
	Condemn      uint64 // time in doubt and without an answer after which a path is held down
	CondemnPings int    // unanswered PINGs that a hold-down also requires
	MaxHold      uint64 // longest hold-down
	Forgive      uint64 // time in the good state after which a path's failures are forgotten
	Abandon      uint64 // time without an answer after which a held-down channel is closed
	Together     uint64 // time with two good channels after which the older one is closed
	Idle         uint64 // time after the last chunk at which PINGs stop
	Answer       uint64 // least time that a data channel gets to show that a peer reported absent is alive
	LateWake     uint64 // timer delay from which this runtime counts as having been suspended
	LongAnswer   uint64 // least time between a long frame and one that is sent only for its hello
	Forget       uint64 // time after which an unused, settled session is dropped
	Probe        int    // size of the large PING
	Window       int    // limit on the cost of unseen chunks, before the window grows
	Chunk        int    // largest chunk payload of a message that is split
	Whole        int    // largest message sent as one chunk; with any header it fits in a LargeFrame
	Frame        int    // bytes in flight on a data channel in doubt
	LargeFrame   int    // size limit of a frame with chunks on a fast path
	Turn         int    // most bytes sent on one path in one step; a data channel starts with a quarter of this
	FirstFlight  int    // initial limit on the bytes in flight on one path
	LeastFlight  int    // lower bound of that limit on a data channel that has shown to be fast
	SlowFrame    int    // size limit of a frame on the slowest path, which may have one such frame in flight
	SlowStanding uint64 // target queueing delay on a path whose limit is at most a quarter of FirstFlight
	MostFlight   int    // upper bound of that limit before windows grow; below a node's queue size per peer
	Standing     uint64 // target queueing delay on a path
	Rebase       uint64 // time in which a path forgets a delay that it did not cause
	Largest      int    // largest message, without Preface
	QueueBytes   int    // queued bytes per receiving address; small and large messages count separately
	QueueLength  int    // queued messages per receiving address
	Flows        int    // flow indexes per stream
	Sessions     int    // sessions per table
	PeerSessions int    // sessions per peer
	Channels     int    // data channels per peer

	PeerWindow    int // limit on one base window plus the growth of all windows with one peer, per direction
	RuntimeWindow int // limit on the growth of all windows together, per direction
	Dormant       int // settled sessions that are kept for peers that left
	DormantLanes  int // the same for the peers that have more than twice as many sessions
	Unindexed     int // sessions with one peer up to which each step visits them all; see laneIndex
}

// Compact suits a host that stores its state after most steps, and all of it now and then. It lowers the limits for one
// peer.
func (n *Numbers) Compact() {
	n.PeerWindow = 4 << 20
	n.PeerSessions = 2500
	n.DormantLanes = 64
	// A host that stores its state after most steps would have to store it again for a delayed acknowledgement.
	n.AckPause = 0
	n.AckStream = 0
	n.AckLater = 0
}

// Small lowers the limits on the whole state, for a host that has little memory and reads all of it at each wake.
func (n *Numbers) Small() {
	n.RuntimeWindow = 4 << 20
	n.Sessions = 10_000
	n.Dormant = 64
}

// DefaultNumbers returns the default timers and limits.
func DefaultNumbers() Numbers {
	c := congestion.Default
	return Numbers{
		AckDelay: 20, AckLater: maxAckLater, AckPause: 2, AckStream: 5, AckChunks: 256, AckBytes: 256 << 10,
		AckTaking: 5,
		MinRTO:    1000, MaxRTO: 8000, FullPause: 50,
		Ping: 700, Lease: 1500, Condemn: 4000, CondemnPings: 3, MaxHold: 60_000, Forgive: 60_000, Abandon: 15_000,
		Together: 10_000, Idle: 3000, Answer: 300, LateWake: 2000, LongAnswer: 100, Forget: 90 * 24 * 3600_000,
		Probe: 16 << 10, Window: 1 << 20, Chunk: 16_000, Whole: 60_000, Frame: 16 << 10, LargeFrame: 60 << 10,
		Turn:        128 << 10,
		FirstFlight: c.First, SlowFrame: c.Least, Standing: c.Queue, SlowStanding: c.SlowQueue, Rebase: c.Memory,
		LeastFlight: 32 << 10, MostFlight: 768 << 10,
		Largest:    16 << 20,
		QueueBytes: 4 << 20, QueueLength: 16_384, Flows: 64, Channels: 2,
		Sessions: 200_000, PeerSessions: 10_000, Dormant: 10_000, DormantLanes: 10_000,
		PeerWindow: 16 << 20, RuntimeWindow: 64 << 20, Unindexed: 16,
	}
}

func (n *Numbers) congestion() congestion.Settings {
	return congestion.Settings{
		First: n.FirstFlight, Least: n.SlowFrame, Queue: n.Standing, SlowQueue: n.SlowStanding, Memory: max(n.Rebase, 1),
	}
}

// Preface is the room in a message's content for the fields before the value, in addition to Numbers.Largest
// (docs/internals/frames.md, Message content).
const Preface = 32

// chunkCost is the fixed overhead that each chunk counts against a window, in addition to its payload.
const chunkCost = 64

// reach returns how many numbers a received chunk may be ahead of the last one that arrived in order.
func (n *Numbers) reach() uint64 { return uint64(n.Window) / chunkCost }
