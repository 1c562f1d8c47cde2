package relaycrypt

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

func pick[T any](random *rand.Rand, list []T) T { return list[random.IntN(len(list))] }

// mishap does what can happen beside an honest node.
func (n *network) mishap(random *rand.Rand, modes []mode) {
	a, b := pick(random, n.runtimes), pick(random, n.runtimes)
	switch x := random.IntN(40); {
	case x == 0:
		a.restart(pick(random, modes))
	case x == 1:
		a.reconnect()
	case x == 2:
		n.now = n.now.Add(pick(random, []time.Duration{time.Second, 40 * time.Minute, 50 * time.Hour, -2 * time.Hour}))
		a.Rotate()
	case x == 39: // the core forgets a peer, and meets it again
		a.Name(b.handle(), address.Address{})
		a.Name(b.handle(), b.url)
	case x < 5 && len(n.jobs) > 0:
		n.jobs = n.jobs[1:]
	case x < 25 && len(n.jobs) > 0:
		n.step()
	case a != b:
		a.post(b)
	}
}

// misbehave does what a hostile node can.
func (n *network) misbehave(random *rand.Rand) {
	if len(n.wire) == 0 {
		return
	}
	a, b := pick(random, n.runtimes), pick(random, n.runtimes)
	p := pick(random, n.wire[len(n.wire)-min(len(n.wire), 1<<random.IntN(8)):])
	prekey := pick(random, []string{"", "junk", b.published, pick(random, n.runtimes).published})
	switch random.IntN(9) {
	case 0:
		p.to.take(p.from, p.frame)
	case 1:
		p.from.take(p.to, p.frame)
	case 2:
		a.take(b, p.frame)
	case 3:
		f := slices.Clone(p.frame)
		f[random.IntN(len(f))] ^= 1 << random.IntN(8)
		p.to.take(p.from, f)
	case 4:
		p.to.take(p.from, p.frame[:random.IntN(len(p.frame))])
	case 5:
		a.take(b, append(testHead(1), "forged"...))
	case 6:
		a.Answered(b.url, pick(random, []uint64{200, 403, 404, 500}), prekey)
		a.Learn(b.url, prekey)
	case 7:
		a.Offered(b.url, prekey, random.IntN(2) == 0)
	case 8:
		a.Noticed(b.handle(), byte(random.IntN(10)), nil)
	}
}

// checkRecovery checks that each pair ends up with the best that its modes allow, after a few retransmissions.
func (n *network) checkRecovery() {
	for _, a := range n.runtimes {
		for _, b := range n.runtimes {
			if a == b {
				continue
			}
			var f string
			for range 3 {
				n.settle()
				n.now, a.notices = n.now.Add(lookupPause), nil
				f = a.post(b)
			}
			n.settle()
			encrypted, arrived := b.received[f]
			both := a.mode != off && b.mode != off
			possible := both || a.mode != require && b.mode != require
			refused := slices.Contains(a.notices, frame.NoticeNotEncrypted)
			if arrived != possible || encrypted != both || refused == possible {
				n.t.Fatalf("%s to %s: arrived %v, encrypted %v, refused %v", a.mode, b.mode, arrived, encrypted, refused)
			}
		}
	}
}

// The network itself checks every frame: see take and Forward.
func TestNoNodeReadsForgesOrRepeatsAndAllRecover(t *testing.T) {
	tier.Integration(t)
	for seed := range tier.EachSeed(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random, modes := rand.New(rand.NewPCG(seed, 0)), []mode{off, prefer, prefer, require, require}
			n := newNetwork(t, pick(random, modes), pick(random, modes), pick(random, modes))
			for range 400 {
				if n.mishap(random, modes); seed%2 == 0 && random.IntN(3) == 0 {
					n.misbehave(random)
				}
			}
			n.checkRecovery()
		})
	}
}

func TestAnHonestNodeSeesNoPlaintextUnderPrefer(t *testing.T) {
	tier.Integration(t)
	for seed := range tier.EachSeed(20) {
		random := rand.New(rand.NewPCG(seed, 1))
		n := newNetwork(t, prefer, prefer, prefer)
		for range 400 {
			n.mishap(random, []mode{prefer})
		}
		n.checkRecovery()
		for _, p := range n.wire {
			if !frame.Encrypted(p.frame) {
				t.Fatalf("seed %d: %q", seed, p.frame)
			}
		}
	}
}
