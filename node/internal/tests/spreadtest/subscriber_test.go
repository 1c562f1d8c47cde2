package spreadtest

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
)

// A filter is a kind of subscription. Each has another name, by which Missed is told apart.
type filter struct {
	name, selector string
	matches        func(n int) bool
}

// The devices share some of them. Each of the others has one subscriber, whose history only its absence keeps.
var filters = []filter{
	{name: retainedTopic, matches: isOn(retainedTopic)},
	{name: "news.#", matches: isOn("news.a", "news.b", "news.b.deep")},
	{name: "news.a", matches: isOn("news.a")},
	{name: "other", selector: "even = true", matches: func(n int) bool { return topicOf(n) == "other" && isEven(n) }},
	{name: "news.b", matches: isOn("news.b")},
	{name: "news.*", matches: isOn("news.a", "news.b")},
	{name: "*.b.#", matches: isOn("news.b", "news.b.deep")},
	{name: "news.b.deep", matches: isOn("news.b.deep")},
}

func isOn(names ...string) func(n int) bool {
	return func(n int) bool { return slices.Contains(names, topicOf(n)) }
}

// A client is a runtime that notes its warnings of loss.
type client struct {
	*host.Runtime

	mu     sync.Mutex
	missed map[string]int // by full name
}

func connect(t *testing.T, url string, o host.Options) *client {
	t.Helper()
	o.NoDirect = true
	o.Domain = "localhost"
	me, err := host.Connect(t.Context(), url, o)
	testbed.Check(t, err)
	t.Cleanup(func() { me.Close() })
	c := &client{Runtime: me, missed: map[string]int{}}
	events := me.Events(t.Context())
	go func() {
		for event := range events {
			if missed, is := event.(host.Missed); is {
				c.mu.Lock()
				c.missed[missed.Topic]++
				c.mu.Unlock()
			}
		}
	}()
	return c
}

func (c *client) warnings(topic string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.missed[c.Topic(topic).Address()]
}

type arrival struct {
	n                     int
	redelivered, retained bool
}

// A subscription records what its handler gets.
type subscription struct {
	filter
	client   *client
	consumer *host.Consumer
	earliest int // the earlier messages were confirmed before Subscribe was called
	due      int // this message and the later ones were published after it had returned
	warned   int // the client's warnings for earlier subscriptions to this filter

	mu       sync.Mutex
	arrivals []arrival
}

func subscribe(t *testing.T, c *client, f filter, p *publisher) *subscription {
	t.Helper()
	s := &subscription{filter: f, client: c, earliest: p.finished(), warned: c.warnings(f.name)}
	var err error
	s.consumer, err = c.Topic(f.name).Subscribe(t.Context(), s.handle, host.ConsumeOptions{Selector: f.selector})
	testbed.Check(t, err)
	s.due = p.finished() + 1
	if f.name == retainedTopic {
		s.earliest = s.lastBefore(s.earliest, p)
	}
	return s
}

func (s *subscription) handle(d *host.Delivered) error {
	a := arrival{n: -1, redelivered: d.Redelivered, retained: d.Retain}
	err := d.JSON(&a.n)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.arrivals = append(s.arrivals, a)
	return err
}

func (s *subscription) received() []arrival {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.arrivals)
}

func (s *subscription) warnings() int { return s.client.warnings(s.name) - s.warned }

// lastBefore returns the last matching message that was confirmed before another, or -1.
func (s *subscription) lastBefore(n int, p *publisher) int {
	n--
	for n >= 0 && !(s.matches(n) && p.confirmed(n)) {
		n--
	}
	return n
}

// hasReached reports whether a message has arrived that is not older than n.
func (s *subscription) hasReached(n int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.arrivals) > 0 && s.arrivals[len(s.arrivals)-1].n >= n
}

// judge returns the gaps in what has arrived, and all else that is wrong with it.
func (s *subscription) judge(p *publisher, ownerChanges bool) (gaps, faults []string) {
	previous := -1
	for i, a := range s.received() {
		// A subscription that is made anew begins with the retained message again.
		mayRepeat := ownerChanges && (a.redelivered || a.retained && s.warnings() > 0)
		// So does one that moves before its node has heard that the retained message is handled.
		mayRepeat = mayRepeat || a.retained && a.redelivered
		lacking := s.lastBefore(a.n, p)
		switch {
		case a.n < s.earliest || !s.matches(a.n):
			faults = append(faults, fmt.Sprintf("got %d, and began at %d", a.n, s.earliest))
		case a.n < previous || a.n == previous && !mayRepeat:
			faults = append(faults, fmt.Sprintf("got %+v after %d", a, previous))
		case lacking > previous && (i > 0 || lacking >= s.due):
			gaps = append(gaps, fmt.Sprintf("between %d and %d", previous, a.n))
		}
		previous = max(previous, a.n)
	}
	return gaps, faults
}
