package feed

import (
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
)

// reportDelay is how long a client may keep the report of a lazy packet.
const reportDelay = time.Second

var pathNames = [...]string{OverSession: "session", OverBulkLane: "bulk", OverSocket: "socket"}

// A trip is one attempt to send a packet.
type trip struct {
	index uint64
	path  Path
	lazy  bool
	size  int
	at    time.Time
}

// A reader is the client's end of one feed, as docs/internals/feeds.md describes it. The client's lock guards it.
type reader struct {
	client *client
	trips  []trip
	cutOff bool // the session loses this feed's packets

	next    uint64 // the index after the applied packets
	reached uint64 // the index after those that the client has, applied or not
	dropped int    // packets that came on the socket, and were not applied

	number     uint64
	keys       []string // of each welcome
	cipher     *feedwire.Cipher
	unreported *feedwire.Header

	coming item // what the records so far say of the next item
	items  []item
}

func (r *reader) readSocket(s *socket, envelope []byte) {
	header, _, _ := feedwire.ReadHeader(envelope)
	if header.Feed != r.number || header.Index != r.next {
		r.dropped++
		return
	}
	_, records, err := r.cipher.Open(envelope)
	if err != nil {
		r.client.t.Errorf("the packet %d is unreadable: %v", header.Index, err)
		return
	}
	r.apply(records, OverSocket)
	report := func() {
		if r.unreported != nil {
			s.report(*r.unreported)
			r.unreported = nil
		}
	}
	first := r.unreported == nil
	r.unreported = &header
	if header.Prompt {
		report()
	} else if first {
		time.AfterFunc(reportDelay, func() { r.client.do(report) })
	}
}

func (r *reader) readSession(index uint64, records []byte) {
	if index > r.next {
		r.client.t.Errorf("the session skips from the packet %d to %d", r.next, index)
	} else if index == r.next {
		r.apply(records, OverSession)
	}
}

func (r *reader) apply(records []byte, via Path) {
	r.next++
	r.reached = max(r.reached, r.next)
	for len(records) > 0 {
		kind, content, rest, err := feedwire.ReadRecord(records)
		if err == nil {
			err = r.applyRecord(kind, content)
		}
		if err != nil || kind == feedwire.Welcome && via == OverSocket {
			r.client.t.Errorf("the packet %d has a record of kind %d on the path %d: %v", r.next-1, kind, via, err)
			return
		}
		records = rest
	}
}

func (r *reader) applyRecord(kind feedwire.RecordKind, content []byte) (err error) {
	switch next := &r.coming; kind {
	case feedwire.Welcome:
		if content, err = feedwire.ReadNumbers(content, &r.number); err == nil {
			r.keys = append(r.keys, string(content))
			r.cipher, err = feedwire.NewCipher(content)
		}
	case feedwire.Head:
		next.head = string(content)
	case feedwire.Position:
		next.position = 0
		if content, err = feedwire.ReadNumbers(content, &next.number, &next.follows); len(content) > 0 {
			_, err = feedwire.ReadNumbers(content, &next.position)
		}
	case feedwire.Body:
		next.size = len(content)
		r.items = append(r.items, *next)
		*next = item{number: next.number + 1, position: feedwire.NextPosition(next.position), head: next.head}
	}
	return err
}

// takeTrips returns the trips since the last call.
func (r *reader) takeTrips() (trips []trip) {
	r.client.do(func() { trips, r.trips = r.trips, nil })
	return trips
}

func (r *reader) received() (items []item) {
	r.client.do(func() { items = slices.Clone(r.items) })
	return items
}

func (r *reader) receivedKeys() (keys []string) {
	r.client.do(func() { keys = slices.Clone(r.keys) })
	return keys
}

// expectPaths checks the paths of the trips since the last call, such as "socket bulk", and returns those trips.
func (r *reader) expectPaths(want string) []trip {
	r.client.t.Helper()
	trips := r.takeTrips()
	var got []string
	for _, trip := range trips {
		got = append(got, pathNames[trip.path])
	}
	if strings.Join(got, " ") != strings.TrimSpace(want) {
		r.client.t.Fatalf("the packets took the paths %v, want [%s]", got, want)
	}
	return trips
}

func repeated(trips []trip) (count int) {
	seen := map[uint64]bool{}
	for _, trip := range trips {
		if seen[trip.index] {
			count++
		}
		seen[trip.index] = true
	}
	return count
}
