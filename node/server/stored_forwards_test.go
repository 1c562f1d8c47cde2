package server

import (
	"errors"
	"fmt"
	"testing"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

// storeForwards makes the near node durable, and restarts it while the messages 1 to 3 wait for the far one.
func (p *pair) storeForwards() (restart func()) {
	t, data := p.t, p.t.TempDir()
	restart = func() {
		p.near().Close()
		peers := fmt.Sprintf("peers: {n1.localhost: {url: 'ws://%s/ws'}}", p.sockets[1].Listener.Addr())
		p.nodes[0].Store(start(t, peers, func(c *Config) { c.Domain, c.DataDir = "n0.localhost", data }))
	}
	far := p.nodes[1].Swap(nil) // unreachable
	restart()
	results := make(chan error, 3)
	for i := range cap(results) {
		m := &broker.Message{To: must(address.Queue(farQueue)), Body: fmt.Append(nil, i+1)}
		p.near().broker().Commit(broker.Batch{Sends: []*broker.Message{m}}, func(err error) { results <- err })
	}
	check(t, p.near().broker().Sync())
	restart()
	for range cap(results) {
		if err := receive(t, results); !errors.Is(err, broker.ErrDoubt) {
			t.Fatalf("a send that the node will resume got %v", err)
		}
	}
	p.near().Close()
	p.nodes[1].Store(far)
	restart()
	return restart
}

func TestMessagesWaitingForAPeerSurviveARestart(t *testing.T) {
	t.Parallel()
	p := startPair(t, "")
	restart := p.storeForwards()
	p.farHolds(3, 0)
	p.forward(1)
	restart()
	p.forward(1)
	_, got := p.consume(broker.ConsumerOptions{}, 10)
	for _, number := range []int{1, 2, 3, 0, 0} {
		got.next(t, number, 1)
	}
}
