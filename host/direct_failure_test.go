package host

import (
	"context"
	"net/netip"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/turn"
)

// explainDirect sends a message, and explains its route once the direct connection works or has failed.
func explainDirect(t *testing.T, from, to *Runtime) (Explanation, *DirectFailure) {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), 3*limit)
	defer stop()
	to.Listen(func(*Message) {})
	check(t, to.Ready(ctx))
	from.Post(Draft{To: to.Address(), Value: 1})
	for e := range from.Events(ctx) {
		path, _ := e.(PathChanged)
		if status, _ := e.(PeerChanged); path.Path == Direct || status.Status == "failed" {
			x, err := from.Explain(ctx, to.Address())
			check(t, err)
			return x, status.Failure
		}
	}
	t.Fatal("the attempt never ended")
	return Explanation{}, nil
}

func TestAFailedDirectConnectionIsExplained(t *testing.T) {
	t.Parallel()
	for cause, options := range map[string][2]Options{
		"refused": {{}, {NoDirect: true}},
		"no-turn": {{TURNOnly: true}, {}},
	} {
		t.Run(cause, func(t *testing.T) {
			if cause == "no-turn" {
				tier.Integration(t) // it takes the 15 s of an attempt
			}
			n := startNode(t)
			x, told := explainDirect(t, n.connect(t, options[0]), n.connect(t, options[1]))
			if told == nil || told.Cause != cause || x.Failure == nil || *x.Failure != *told || x.Path != Relay {
				t.Errorf("%s: the event has %+v, and Explain %+v", cause, told, x)
			}
		})
	}
}

func TestAPathThroughTURNIsToldApart(t *testing.T) {
	t.Parallel()
	server, err := turn.Start(turn.Config{
		Realm: testDomain, Listen: "127.0.0.1:0", IP: netip.MustParseAddr("127.0.0.1"), Private: true,
	})
	check(t, err)
	defer server.Close()
	issued, _ := server.Issue("test")
	servers := []ICEServer{{URLs: issued.URLs, Username: issued.Username, Credential: issued.Credential}}
	n := startNode(t)
	for _, onlyTURN := range [][2]bool{{false, false}, {true, false}, {false, true}} {
		// Each name of the option must be enough alone.
		from := n.connect(t, Options{ICEServers: servers, TURNOnly: onlyTURN[0]})
		to := n.connect(t, Options{ICEServers: servers, RelayOnly: onlyTURN[1]})
		x, _ := explainDirect(t, from, to)
		if onlyTURN[1] {
			testbed.Eventually(t, "the node has passed on the peer's TURN candidate", func() bool {
				x, err = from.Explain(testContext(t), to.Address())
				check(t, err)
				return x.TURN
			})
		}
		stats, err := from.Stats(testContext(t))
		check(t, err)
		if want := onlyTURN[0] || onlyTURN[1]; x.Path != Direct || x.TURN != want || stats.Peers[0].TURN != want {
			t.Errorf("only TURN %v: %+v, %+v", onlyTURN, x, stats.Peers)
		}
	}
}
