package server

import (
	"testing"

	"github.com/hyroute/hyroute/host"
)

func TestSlowGroupStaysInThePeersQueue(t *testing.T) {
	const credit, backlog = 4, 50
	p, gate, handled := startPair(t, ""), make(chan struct{}), make(chan string, backlog+1)
	r := must(host.Connect(t.Context(), p.near().URL(), host.Options{Domain: "n0.localhost", NoDirect: true}))
	defer r.Close()
	for range backlog {
		check(t, r.Queue(farQueue).Send(t.Context(), "slow", host.Properties{Group: "slow"}))
	}
	check(t, r.Queue(farQueue).Send(t.Context(), "other"))
	must(r.Queue(farQueue).Consume(t.Context(), func(d *host.Delivered) error {
		if d.Group == "slow" {
			<-gate
		}
		handled <- d.Text()
		return nil
	}, host.ConsumeOptions{Credit: credit, Concurrency: 2}))
	if got := receive(t, handled); got != "other" {
		t.Errorf("%q was handled first", got)
	}
	p.farHolds(backlog-credit, credit)
	close(gate)
	p.farHolds(0, 0)
}
