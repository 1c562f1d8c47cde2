package host

import (
	"slices"
	"testing"
)

// The side whose policy closes the connection gets no event from its stub. Neither does the other, if the goodbye is
// the first to arrive.
func TestBothSidesReportAClosedDirectConnection(t *testing.T) {
	t.Parallel()
	ctx := testContext(t)
	n := startNode(t)
	from := n.connect(t, Options{})
	to := n.connect(t, Options{})
	to.Listen(func(*Message) {})
	var sides []chan string
	for _, r := range []*Runtime{from, to} {
		statuses := make(chan string, 100)
		sides = append(sides, statuses)
		events := r.Events(ctx)
		go func() {
			for e := range events {
				if peer, ok := e.(PeerChanged); ok && !slices.Contains([]string{"created", "in-progress"}, peer.Status) {
					statuses <- peer.Status
				}
			}
		}()
	}
	expect := func(want string) {
		t.Helper()
		for side, statuses := range sides {
			if got := next(t, statuses); got != want {
				t.Fatalf("side %d reports %s, want %s", side, got, want)
			}
		}
	}
	check(t, from.Send(ctx, to.Address(), 1))
	expect("live")
	check(t, to.SetPolicy(ctx, `{"peer":{"rules":[{"decision":false}]}}`))
	expect("disconnected")
}
