package slowlinktest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"
)

// A rule is something that must hold in every story.
type rule string

const (
	ruleDelivery rule = "delivery"     // everything arrives once and in order, and no call fails
	ruleMember   rule = "membership"   // no member is removed
	ruleGap      rule = "gap"          // no gap occurs, and no session restarts
	ruleSocket   rule = "socket"       // no socket is replaced
	ruleBytes    rule = "bytes"        // a client's link carries at most 1.2 times the bytes of a fast one
	ruleOnce     rule = "once"         // no chunk of a session crosses a link twice, unless a socket broke
	ruleSpeed    rule = "speed"        // on a good link, a message takes what the link needs
	ruleRoomWait rule = "room-wait"    // a small message in a room of its own waits only briefly
	ruleLaneWait rule = "lane-wait"    // so does one on a lane of its own
	ruleNodeWait rule = "request-wait" // so does a small request to the node
)

// A message begins with the numbers of its flow and of itself. The rest is filler.
const headerSize = 4

var filler = func() []byte {
	b := make([]byte, maxStoryBytes)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}()

func newMessage(flow, index, size int) []byte {
	b := bytes.Clone(filler[:size])
	binary.BigEndian.PutUint16(b, uint16(flow))
	binary.BigEndian.PutUint16(b[2:], uint16(index))
	return b
}

func parseMessage(b []byte) (flow, index int) {
	return int(binary.BigEndian.Uint16(b)), int(binary.BigEndian.Uint16(b[2:]))
}

// A receiver is a client as the receiver of one flow.
type receiver struct{ flow, client int }

// A judge follows what the clients receive, and collects the rules that break.
type judge struct {
	flows    []flow
	complete chan struct{} // closed when the last message of every flow has arrived

	mu      sync.Mutex
	start   time.Time        // of the story
	next    map[receiver]int // the index that is due; a receiver that has all is deleted
	broken  map[rule]string  // the first violation of each rule
	stopped bool
	// lateness is the longest wait of a probe, as a multiple of allowedWait.
	lateness float64
}

func newJudge(s story) *judge {
	j := &judge{flows: s.flows, complete: make(chan struct{}), next: map[receiver]int{}, broken: map[rule]string{}}
	for i, f := range s.flows {
		for client := range s.clients {
			if f.reaches(client) {
				j.next[receiver{i, client}] = 0
			}
		}
	}
	return j
}

// begin marks the end of the set-up.
func (j *judge) begin() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.start = time.Now()
}

func (j *judge) noteLateness(lateness float64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lateness = max(j.lateness, lateness)
}

func (j *judge) worstLateness() float64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.lateness
}

func (j *judge) report(r rule, format string, arguments ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.reportLocked(r, format, arguments...)
}

func (j *judge) reportLocked(r rule, format string, arguments ...any) {
	if j.stopped || j.broken[r] != "" {
		return
	}
	when := "in the set-up"
	if !j.start.IsZero() {
		when = fmt.Sprint("at ", time.Since(j.start).Round(time.Millisecond))
	}
	j.broken[r] = when + ": " + fmt.Sprintf(format, arguments...)
}

// succeeded reports a call's error, and returns whether there was none.
func (j *judge) succeeded(err error, format string, arguments ...any) bool {
	if err != nil {
		j.report(ruleDelivery, "%s: %v", fmt.Sprintf(format, arguments...), err)
	}
	return err == nil
}

// received checks a message that a client got.
func (j *judge) received(client int, message []byte) {
	j.mu.Lock()
	defer j.mu.Unlock()
	flow, index := parseMessage(message)
	key := receiver{flow, client}
	due, expected := j.next[key]
	if !expected || index < due {
		j.reportLocked(ruleDelivery, "client %d got message %d of flow %d again, or late", client, index, flow)
		return
	}
	if index > due {
		j.reportLocked(ruleDelivery, "client %d got message %d of flow %d, want %d", client, index, flow, due)
	}
	sizes := j.flows[flow].sizes
	if !bytes.Equal(message[headerSize:], filler[headerSize:sizes[index]]) {
		j.reportLocked(ruleDelivery, "client %d got message %d of flow %d changed", client, index, flow)
	}
	j.next[key] = index + 1
	if index+1 < len(sizes) {
		return
	}
	delete(j.next, key)
	if len(j.next) == 0 {
		close(j.complete)
	}
}

// verdict returns the broken rules. What happens later, as the clients close, does not count.
func (j *judge) verdict() map[rule]string {
	j.mu.Lock()
	defer j.mu.Unlock()
	for key, due := range j.next {
		j.reportLocked(ruleDelivery, "client %d has only %d of the %d messages of flow %d",
			key.client, due, len(j.flows[key.flow].sizes), key.flow)
	}
	j.stopped = true
	return j.broken
}

func (j *judge) hasBroken(r rule) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.broken[r] != ""
}
