package p2p

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/hyroute/hyroute/p2p/internal/parallel"
	"github.com/hyroute/hyroute/stubs"
)

// MaxConnectionsPerPeer is the most connections that carry data to one peer, and the default of
// Options.ConnectionsPerPeer.
const MaxConnectionsPerPeer = 16

// web/src/transport/parallel has the same values.
const (
	maxThroughTURN = 4 // replaces MaxConnectionsPerPeer where each connection takes TURN allocations
	// On a path shorter than minRoundTrip, one connection is limited by the processors and not by the distance.
	minRoundTrip = 10 * time.Millisecond
	// maxQueueing is how much longer than the first connection's the round trip of a new one may always be.
	maxQueueing  = 20 * time.Millisecond
	tickInterval = 50 * time.Millisecond
	// unusedAfter is the silence after which an extra connection is closed, and incomplete frames are dropped.
	unusedAfter = 6 * time.Second
	// A peer may open answersAtOnce extra connections at once, and then one in each answerInterval.
	answersAtOnce  = 32
	answerInterval = time.Second
)

var (
	announcedLimit = regexp.MustCompile(`(?m)^a=hyroute-connections:([1-9]\d{0,8})\r?$`)
	// extraSignal matches the start of an "extra" signal: 1 if its sender opened the connection, the connection's
	// number, and the kind of the signal inside.
	extraSignal = regexp.MustCompile(`^([01]) (\d{1,9}) (\w+)\n`)
)

// extra is a connection beside a stub's first one. The side that opened it sends pieces, and the other side
// acknowledges them.
type extra struct {
	extraID
	stub *Stub

	// The first stub's mu guards these fields.
	window *parallel.SendWindow // set on the side that opened the connection, once it is live
	usedAt time.Time
}

// extraID names an extra connection. Each side numbers the ones that it opens.
type extraID struct {
	outgoing bool
	number   int
}

// extras opens and closes the extra connections of one stub (docs/internals/parallel-connections.md). Only the
// goroutine of that stub's run uses it.
type extras struct {
	first      *Stub
	all        []*extra // oldest first
	closed     []*Stub  // that may not be done yet
	lastNumber int
	roundTrip  time.Duration // the shortest that ICE has measured on the first connection; 0 if none
	nextAnswer time.Time     // the rate limit refuses offers until then
	ticking    bool          // the last tick scheduled another
}

// announce adds this side's limit on connections to an offer or answer. Earlier releases ignore the attribute.
func announce(sdp string, limit int) string {
	return sdp + "a=hyroute-connections:" + strconv.Itoa(limit) + "\r\n"
}

// limitOf returns the limit on connections that an offer or answer announces, or 1.
func limitOf(sdp string) int {
	match := announcedLimit.FindStringSubmatch(sdp)
	if match == nil {
		return 1
	}
	limit, _ := strconv.Atoi(match[1]) // the pattern admits only numbers
	return limit
}

// tick closes unused connections, and opens or closes others as the rate of the bulk data demands.
func (x *extras) tick() {
	if !x.ticking {
		x.measure() // before the transfer has filled any queue
	}
	now := time.Now()
	for _, e := range slices.Clone(x.all) {
		if now.Sub(x.first.bulk.lastUse(e)) > unusedAfter {
			x.end(e)
		}
	}
	outgoing := x.direction(true)
	wanted := x.first.bulk.tick(len(outgoing)+1, x.usefulLimit(), now)
	for _, e := range outgoing[min(wanted-1, len(outgoing)):] {
		x.end(e)
	}
	if wanted > len(outgoing)+1 {
		x.open(len(outgoing)+1, wanted)
	}
	x.ticking = x.first.bulk.scheduleTick(len(x.all) > 0)
}

// open starts the connections of a trial, where there are count.
func (x *extras) open(count, wanted int) {
	x.measure()
	for range min(wanted, x.usefulLimit()) - count {
		x.lastNumber++
		x.create(extraID{outgoing: true, number: x.lastNumber}, "")
	}
}

// measure reads the first connection's round trip from ICE's statistics.
func (x *extras) measure() {
	rtt := summary(x.first.connection).RTT
	if rtt > 0 && (x.roundTrip == 0 || rtt < x.roundTrip) {
		x.roundTrip = rtt
	}
}

// limit returns how many connections, the first included, may carry data in one direction.
func (x *extras) limit() int {
	limit := x.first.bulk.allowed()
	if x.first.UsesTURN() {
		return min(limit, maxThroughTURN)
	}
	return limit
}

// usefulLimit returns how many connections, the first included, are worth trying for outgoing data.
func (x *extras) usefulLimit() int {
	if x.roundTrip > 0 && x.roundTrip < minRoundTrip {
		return 1
	}
	return x.limit()
}

func (x *extras) direction(outgoing bool) []*extra {
	return slices.DeleteFunc(slices.Clone(x.all), func(e *extra) bool { return e.outgoing != outgoing })
}

// signalled handles the value of an "extra" signal.
func (x *extras) signalled(value string) {
	match := extraSignal.FindStringSubmatch(value)
	if match == nil {
		return
	}
	number, _ := strconv.Atoi(match[2]) // the pattern admits only numbers
	id := extraID{outgoing: match[1] == "0", number: number}
	kind := match[3]
	text := value[len(match[0]):]
	at := slices.IndexFunc(x.all, func(e *extra) bool { return e.extraID == id })
	switch {
	case at >= 0 && kind == "bye":
		x.remove(x.all[at])
	case at >= 0 && (kind == "answer" || kind == "candidate"):
		x.all[at].stub.signalled(kind, text)
	case at < 0 && kind == "offer" && !id.outgoing:
		x.answer(id, text)
	}
}

// answer accepts the offer of an extra connection, or refuses it if a limit is reached.
func (x *extras) answer(id extraID, offer string) {
	now := time.Now()
	if !x.first.live() || len(x.direction(false))+1 >= x.limit() || now.Before(x.nextAnswer) {
		x.sendBye(id)
		return
	}
	created := x.create(id, offer)
	if !created {
		x.sendBye(id)
		return
	}
	fullBurst := now.Add(-(answersAtOnce - 1) * answerInterval)
	if x.nextAnswer.Before(fullBurst) {
		x.nextAnswer = fullBurst
	}
	x.nextAnswer = x.nextAnswer.Add(answerInterval)
	x.first.bulk.scheduleTick(true)
}

// create starts an extra connection, and reports whether the endpoint's limits allowed that.
func (x *extras) create(id extraID, offer string) bool {
	e := &extra{extraID: id, usedAt: time.Now()}
	e.stub = x.first.endpoint.newStub(x.first.id, id.outgoing, func(event stubs.Event) {
		if changed, ok := event.(stubs.Changed); ok && changed.Status >= stubs.Live {
			x.first.do(func() error {
				x.changed(e, changed.Status)
				return nil
			})
		}
	})
	e.stub.offer = offer
	e.stub.extra = e
	e.stub.first = x.first
	admitted := x.first.endpoint.admitExtra(e.stub)
	if !admitted {
		return false
	}
	x.all = append(x.all, e)
	go e.stub.run()
	return true
}

func (x *extras) changed(e *extra, status stubs.Status) {
	if !slices.Contains(x.all, e) {
		return
	}
	if status != stubs.Live {
		x.end(e)
		return
	}
	if !e.outgoing {
		return
	}
	// A much longer round trip than the first connection's shortest shows the queue of a full link.
	queueing := summary(e.stub.connection).RTT - x.roundTrip
	if x.roundTrip > 0 && queueing > max(maxQueueing, x.roundTrip/2) {
		x.end(e)
		return
	}
	x.first.bulk.add(e, x.roundTrip)
}

// signal sends a signal for an extra connection. It is safe for concurrent use.
func (x *extras) signal(id extraID, kind, value string) error {
	opener := 0
	if id.outgoing {
		opener = 1
	}
	return x.first.endpoint.send(x.first.id, "extra", fmt.Sprintf("%d %d %s\n%s", opener, id.number, kind, value))
}

// sendBye refuses or ends an extra connection. It goes through the node, because the connection itself may be dead.
func (x *extras) sendBye(id extraID) {
	_ = x.signal(id, "bye", "") // if it is lost, the peer closes the connection as unused
}

// end closes an extra connection, and tells the peer.
func (x *extras) end(e *extra) {
	x.sendBye(e.extraID)
	x.remove(e)
}

func (x *extras) remove(e *extra) {
	x.all = slices.DeleteFunc(x.all, func(other *extra) bool { return other == e })
	x.first.bulk.remove(e)
	e.stub.Close()
	x.closed = slices.DeleteFunc(x.closed, (*Stub).isDone)
	x.closed = append(x.closed, e.stub)
}

// closeAll starts to close all extra connections.
func (x *extras) closeAll() {
	for len(x.all) > 0 {
		x.remove(x.all[0])
	}
}

// wait returns when all closed extra connections are done.
func (x *extras) wait() {
	for _, stub := range x.closed {
		<-stub.Done()
	}
}

// withoutTURN keeps only the STUN servers. Each connection with a TURN server takes an allocation, even if it then
// finds a direct path.
func withoutTURN(servers []webrtc.ICEServer) []webrtc.ICEServer {
	var stun []webrtc.ICEServer
	for _, server := range servers {
		for _, url := range server.URLs {
			if strings.HasPrefix(url, "stun") {
				stun = append(stun, webrtc.ICEServer{URLs: []string{url}})
			}
		}
	}
	return stun
}
