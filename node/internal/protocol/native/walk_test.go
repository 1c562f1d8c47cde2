package native

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/message"
)

// Whatever clients and their connections do, a queue is empty in the end, and nobody has anything of it.
func TestWalkOfClients(t *testing.T) {
	tier.Integration(t)
	for seed := range tier.EachSeed(40) {
		synctest.Test(t, func(t *testing.T) { wander(t, seed) })
	}
}

func wander(t *testing.T, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 5))
	s, p := withPost(t)
	has := map[string][]sent{} // by consumer
	number, came := 0, map[string]bool{}
	look := func() (more int) {
		synctest.Wait()
		for ; len(p) > 0; more++ {
			x := <-p
			var once sync.Once // the runtime reports one outcome for each delivery
			report := x.done
			x.done = func(err error) { once.Do(func() { report(err) }) }
			has[x.to] = append(has[x.to], x)
			came[strings.TrimRight(x.body, "x")] = true
		}
		return more
	}
	tell := func(to, what string, delivery uint64) {
		t.Helper()
		if code := ask(t, s, to[:strings.LastIndexByte(to, '/')], message.DestinationRequest{Do: what, To: to, Delivery: delivery}); code != 200 {
			t.Fatalf("%s: %d", what, code)
		}
	}
	all := []string{from + "/1", from + "/2", other + "/destinations/1"}
	want := func(to string) {
		runtime, name, _ := strings.Cut(to, "/destinations/")
		consume(t, s, runtime, name, "", "q", 3)
	}
	for range 300 {
		to := all[r.IntN(len(all))]
		runtime, _, _ := strings.Cut(to, "/destinations")
		switch k := r.IntN(16); {
		case k < 4:
			send(t, s, "q", fmt.Sprint(number)+strings.Repeat("x", r.IntN(2)*r.IntN(maxUnsettledBytes)))
			number++
		case k < 6:
			want(to)
		case k < 11:
			if len(has[to]) > 0 {
				i := r.IntN(len(has[to]))
				tell(to, []string{"accept", "accept", "return"}[r.IntN(3)], has[to][i].number)
				has[to][i].done(nil)
				has[to] = slices.Delete(has[to], i, i+1)
			}
		case k == 11:
			if len(has[to]) > 0 {
				has[to][0].done(errLost)
			}
		case k == 12:
			at := uint64(0)
			if len(has[to]) > 0 {
				at = has[to][0].number
			}
			tell(to, "close", at)
		case k == 13:
			s.Present(runtime, false)
		case k == 14:
			s.Present(runtime, true)
		default:
			time.Sleep(time.Duration(r.Int64N(int64(2 * absenceGrace))))
		}
		look()
	}
	for _, runtime := range []string{me, other} {
		s.Present(runtime, true)
	}
	for quiet := 0; quiet < 5; quiet++ {
		for to, xs := range has {
			for _, x := range xs {
				tell(to, "accept", x.number)
				x.done(nil)
			}
			has[to] = nil
		}
		for _, to := range all {
			want(to)
		}
		time.Sleep(time.Minute) // what rests comes
		if look() > 0 {
			quiet = 0
		}
	}
	for _, state := range s.Broker.States() {
		if state.At.Name == "q" && (state.Waiting > 0 || state.Held > 0 || state.Consumers != len(all)) {
			t.Fatalf("seed %d: %+v", seed, state)
		}
	}
	if len(came) != number {
		t.Fatalf("seed %d: %d of %d came", seed, len(came), number)
	}
	s.Present(me, false)
	s.Present(me, true)
	synctest.Wait()
	for range 3*len(all) + 1 {
		send(t, s, "q", "more")
	}
	if n := look(); n != 3*len(all) {
		t.Fatalf("seed %d: %d came at once, where each of %d takes 3", seed, n, len(all))
	}
}
