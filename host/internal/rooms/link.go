package rooms

import (
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/congestion"
	"github.com/hyroute/hyroute/internal/roomwire"
)

// Messages that are sent while the window is full share the next packet.
const (
	minWindow         = 8 // packets
	packetInterval    = 20 * time.Millisecond
	maxBytes          = 2 << 20
	firstRetry        = 25 * time.Millisecond
	longestRetry      = time.Second
	longestProbePause = 8 * time.Second
)

const directPath = "direct"

// packetWindow returns how many packets a link may have in flight. It allows one for each packetInterval of the round
// trip, unless the uplink has shown to be slow, where fewer and larger packets cost less.
func packetWindow(port layer.Port) int {
	progress := port.Progress()
	if progress.Limit < congestion.Default.First {
		return minWindow
	}
	return minWindow + int(progress.RoundTrip/packetInterval)
}

// A link sends the batches of the sendLog to one member, or to the node. After any failure it resends from the last
// acknowledged batch (go-back-N).
type link struct {
	log            *sendLog
	sequence       layer.Sequence
	unordered      unorderedRoute
	rounds         rounds
	id             string
	sender, target uint64
	greeted        bool
	path           string // the path of the latest answered packet; empty before the first answer
	probed         uint64 // the log's last batch at the latest probe

	cursor       uint64 // the last batch of the log that the link has examined
	sent         uint64 // the highest batch that was sent to the receiver
	acknowledged uint64

	packets, bytes int           // in flight
	lazyPackets    int           // packets in flight that nobody waits for; they do not count against the window
	request        *Transmission // the latest request, until it is answered
	// oneWay: the receiver has accepted a packet and offered one-way mode, in which the session's acknowledgements
	// replace answers.
	oneWay     bool
	hurried    bool // a packet is due, even if empty, so that the lazy packets are acknowledged
	unsure     bool // a member has not taken a large packet; an empty one asks what it has, until it answers
	attempt    int
	paused     bool
	failed     bool // the last packet that finished got no answer
	retryDelay time.Duration
}

// settled returns the highest sequence number up to which the receiver needs no more batches.
func (l *link) settled() uint64 {
	if l.acknowledged >= l.sent {
		return l.cursor
	}
	return l.acknowledged
}

// next returns the next packet that the window allows, or nil. The first one may be empty, so that a direct
// connection is set up before the first message. No batch after limit is sent.
func (l *link) next(window, maxMessages int, limit uint64, now func() time.Time) *Transmission {
	if l.paused || l.packets-l.lazyPackets >= window || l.bytes >= maxBytes || l.unsure && l.packets > 0 {
		return nil
	}
	due := !l.greeted || l.hurried || l.unsure
	if !due && l.cursor >= limit || l.oneWay && l.request != nil { // a one-way packet could overtake a request
		return nil
	}
	packet := roomwire.Packet{Sender: l.sender, Target: l.target, After: l.sent}
	if !l.unsure {
		packet.Batches, l.cursor = l.rounds.read(l.log, l.cursor, limit, l.target, maxMessages)
	}
	if len(packet.Batches) == 0 && !due {
		return nil
	}
	if l.target == 0 && keysAreUnordered(packet.Batches) {
		packet.Target = roomwire.UnorderedTarget
	}
	t := &Transmission{To: l.id, Packet: packet.Encode(), OneWay: l.oneWay, link: l, attempt: l.attempt}
	for _, b := range packet.Batches {
		l.sent = b.Seq
	}
	t.Lazy = l.oneWay && !due && l.lazyPackets < roomwire.MaxLazyPackets && l.bytes+len(t.Packet) <= roomwire.MaxLazyBytes
	l.unordered.sending(t, packet.Batches, now)
	t.sent = l.sent
	l.greeted = true
	l.hurried = false
	t.count(1)
	return t
}

// probe returns an empty packet whose answer reveals the path to the receiver, or nil if no probe is due.
func (l *link) probe() *Transmission {
	if l.paused || l.packets > 0 || l.path == directPath || l.path != "" && l.probed == l.log.last {
		return nil
	}
	l.greeted = true
	l.probed = l.log.last
	packet := roomwire.Packet{Sender: l.sender, Target: l.target}
	t := &Transmission{To: l.id, Packet: packet.Encode(), link: l, attempt: l.attempt, isProbe: true}
	t.count(1)
	return t
}

// pause pauses the link and returns the delay, which doubles with each call up to longest.
func (l *link) pause(longest time.Duration) time.Duration {
	l.paused = true
	l.retryDelay = min(max(2*l.retryDelay, firstRetry), longest)
	return l.retryDelay
}

// A Transmission is a packet in flight. Its sender calls Finish once.
type Transmission struct {
	To     string // a member's ID; empty for the node
	Packet []byte
	OneWay bool // the packet is sent as a control packet, not as a request
	Lazy   bool // nobody waits for its acknowledgement

	link    *link
	attempt int
	sent    uint64
	isProbe bool
	isCopy  bool // it has early copies, and needs no Finish
}

// count adds the packet to its link's in-flight counters if change is 1, and removes it if change is -1.
func (t *Transmission) count(change int) {
	l := t.link
	l.packets += change
	l.bytes += change * len(t.Packet)
	if t.Lazy {
		l.lazyPackets += change
	}
	if change > 0 && !t.OneWay {
		l.request = t
	} else if l.request == t {
		l.request = nil
	}
}

// Taken returns the answer that is implied by the successful delivery of a one-way packet.
func (t *Transmission) Taken(path string) roomwire.Answer {
	return roomwire.Answer{Last: t.sent, Path: path, OneWay: true}
}

// Finish records the outcome of the transmission. answer is used only if answered is true. If the result is not 0, the
// link is paused, and the caller must call Resume after that delay.
func (t *Transmission) Finish(answer roomwire.Answer, answered bool) (pause time.Duration) {
	l := t.link
	large := l.bytes > layer.SharedBytes && l.target != 0
	t.count(-1)
	if t.attempt != l.attempt {
		if answered {
			t.finishLate(answer)
		}
		return 0
	}
	l.failed = !answered
	l.unsure = !answered && (l.unsure || large)
	if answered {
		l.path = answer.Path
	}
	switch {
	case t.isProbe && l.path == "":
		return l.pause(longestRetry)
	case t.isProbe && l.path != directPath:
		return l.pause(longestProbePause)
	}
	last := min(answer.Last, l.log.last)
	if !answered {
		last = l.acknowledged
	}
	l.oneWay = answered && answer.OneWay && l.target != 0 && last >= t.sent
	if last >= t.sent && !l.unsure { // last is greater if the receiver got later batches by another route
		l.acknowledged = max(l.acknowledged, last)
		l.cursor = max(l.cursor, last)
		l.sent = max(l.sent, last)
		l.retryDelay = 0
		l.rounds.acknowledge(last)
		return 0
	}
	l.acknowledged = last
	l.cursor = last
	l.sent = last
	l.attempt++
	return l.pause(longestRetry)
}

// finishLate applies an answer that the failure of a later packet has overtaken, as each has its own goroutine. The
// link would otherwise begin its round again, and send the first keys more often than the others.
func (t *Transmission) finishLate(answer roomwire.Answer) {
	l := t.link
	if l.paused && l.failed && t.attempt+1 == l.attempt {
		l.acknowledged = max(l.acknowledged, min(answer.Last, l.log.last))
		l.cursor = l.acknowledged
		l.sent = l.acknowledged
	}
}

// Resume ends the pause that Finish asked for.
func (t *Transmission) Resume() {
	l := t.link
	l.paused = false
	l.rounds.rewind(l.sent)
}
