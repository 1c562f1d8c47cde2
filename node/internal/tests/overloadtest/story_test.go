package overloadtest

import (
	"fmt"
	"math/rand/v2"
	"time"
)

type faultKind string

const (
	pause          faultKind = "pause"
	droppedSockets faultKind = "dropped sockets"
	slowTokens     faultKind = "slow tokens"
	delayedLogins  faultKind = "delayed logins"
	overtakenLogin faultKind = "overtaken logins"
	slowVisitors   faultKind = "slow visitors" // others hold sockets without a login, while the victims reconnect
	silentSockets  faultKind = "silent sockets"
	offline        faultKind = "offline"
	restart        faultKind = "restart"
)

// A fault strikes the node, or the lines of some clients.
type fault struct {
	kind    faultKind
	length  time.Duration
	victims []int
	sends   bool          // a round of messages begins with the fault
	rest    time.Duration // until the next fault
}

func (f fault) String() string {
	return fmt.Sprintf("%s for %v, %d victims, sends: %v", f.kind, f.length, len(f.victims), f.sends)
}

// The longest faults of each kind. Those of lateness keep no client away for a grace period, unless the node is the
// cause.
var (
	lateness = []fault{
		{kind: pause, length: 8 * time.Second},
		{kind: pause, length: 20 * time.Second},
		{kind: droppedSockets},
		{kind: slowTokens, length: 2 * time.Second},
		{kind: delayedLogins, length: 2 * time.Second},
		{kind: overtakenLogin, length: 8 * time.Second},
		{kind: slowVisitors, length: 2 * time.Second},
	}
	outages = []fault{
		{kind: pause, length: 90 * time.Second},
		{kind: droppedSockets},
		{kind: slowTokens, length: 20 * time.Second},
		{kind: delayedLogins, length: 20 * time.Second},
		{kind: overtakenLogin, length: 8 * time.Second},
		{kind: silentSockets},
		{kind: offline, length: 10 * time.Second},
		{kind: offline, length: 150 * time.Second},
		{kind: restart},
		{kind: restart, length: 20 * time.Second},
	}
)

// A story is all that a seed decides.
type story struct {
	clients     int
	speed       int  // see processor
	tokens      bool // the node admits only clients that have one
	onlyLate    bool // no message may be lost
	firstLogins []loginFault
	faults      []fault
}

func drawStory(seed uint64) story {
	random := rand.New(rand.NewPCG(seed, 0))
	s := story{clients: roomSize * (4 + random.IntN(7)), tokens: random.IntN(3) > 0, onlyLate: seed%2 == 1}
	// At the lowest speed the crowd needs about as long to arrive as 15,000 clients do on two cores.
	s.speed = s.clients * 400 << random.IntN(6)
	s.firstLogins = make([]loginFault, s.clients)
	s.firstLogins[random.IntN(s.clients)].delay = drawUpTo(random, 4*time.Second)
	for range 3 + random.IntN(5) {
		s.faults = append(s.faults, s.drawFault(random))
	}
	return s
}

func (s *story) drawFault(random *rand.Rand) fault {
	kinds := outages
	if s.onlyLate {
		kinds = lateness
	}
	f := kinds[random.IntN(len(kinds))]
	f.length = drawUpTo(random, f.length)
	f.victims = random.Perm(s.clients)[:s.clients>>random.IntN(4)]
	f.sends = random.IntN(3) > 0
	f.rest = drawUpTo(random, 30*time.Second>>random.IntN(6))
	if s.onlyLate { // faults that overlap would add up to an outage
		f.rest += f.length + 30*time.Second
	}
	return f
}

func drawUpTo(random *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(random.Int64N(limit.Milliseconds()+1)) * time.Millisecond
}
