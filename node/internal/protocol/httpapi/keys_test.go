package httpapi_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/embedded"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/server"
)

const key = "Idempotency-Key"

// checkRepeats makes each of several calls many times at once, on any of the nodes. Each must count once.
func checkRepeats(t *testing.T, sites ...site) {
	alice := sites[0].connect(host.Options{Name: "alice"})
	room := must(alice.Join(sites[0].context(), "a", host.JoinOptions{}))
	var mu sync.Mutex
	var got []string
	note := func(body string) {
		mu.Lock()
		defer mu.Unlock()
		got = append(got, body)
	}
	var serial atomic.Int64
	alice.Listen(func(m *host.Message) {
		if note(m.User + " " + m.Text()); m.WantsReply() {
			m.Reply(serial.Add(1))
		}
	})
	random := rand.New(rand.NewPCG(1, 2))
	paths := []string{"queues/a", "send/alice" + patient, "request/alice" + patient, "rooms/a/broadcast" + patient}
	var want []string
	var group sync.WaitGroup
	for i := range 24 {
		user, body := []string{"ann", "bob"}[i%2], fmt.Sprint("m", i) // the two users have the same keys
		want = append(want, user+" "+body)
		results, path, login := make(chan result, 5), paths[i/2%len(paths)], token(user, allRights)
		for range cap(results) {
			s := sites[random.IntN(len(sites))].with(login)
			group.Go(func() { results <- s.call("POST "+path, body, key, fmt.Sprint(i/2)).is(200) })
		}
		group.Go(func() {
			bodies, originals := map[string]bool{}, 0
			for range cap(results) {
				r := <-results
				if bodies[r.body] = true; !r.replayed() {
					originals++
				}
			}
			equal(t, [2]int{len(bodies), originals}, [2]int{1, 1})
		})
	}
	group.Wait()
	sites[0].call("POST request/alice"+patient, "last").is(200)
	sites[0].call("POST rooms/a/broadcast"+patient, "last").is(200)
	for event := range room.Events(sites[0].context()) {
		m := event.(*host.RoomMessage)
		if m.Text() == "last" {
			break
		}
		note(m.Member.User + " " + m.Text())
	}
	for m, err := range alice.Queue("a").Browse(sites[0].context()) {
		note(must(m, err).User + " " + m.Text())
	}
	want = append(want, "backend last")
	mu.Lock()
	defer mu.Unlock()
	equal(t, fmt.Sprint(slices.Sorted(slices.Values(got))), fmt.Sprint(slices.Sorted(slices.Values(want))))
}

func TestConcurrentRepeatsCountOnce(t *testing.T) {
	t.Parallel()
	checkRepeats(t, start(t, server.Config{Settings: withLogins()}))
}

func TestAKeyBelongsToOneCall(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{Settings: withLogins()})
	s.call("POST queues/a?group=g&type=t", "1", key, "k").is(200)
	renewed := s.with(token("backend", allRights, allRights))
	equal(t, renewed.call("POST queues/a?type=t&group=g", "1", key, "k").replayed(), true)
	for _, other := range [][3]string{
		{"queues/a?group=g&type=t", "2"}, {"queues/b?group=g&type=t", "1"}, {"topics/a?group=g&type=t", "1"},
		{"queues/a?group=g", "1"}, {"queues/a?group=g&type=t", "1", "text/plain"},
	} {
		s.call("POST "+other[0], other[1], key, "k", "Content-Type", other[2]).is(422, "key-reused")
	}
	equal(t, fmt.Sprint(s.waiting("a")), "[1]")
}

func TestSpellingsOfAKeyAndAnOptionAreOneCall(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{})
	for bare, quoted := range map[string]string{"k": `"k"`, `a"b\`: `"a\"b\\"`} {
		equal(t, s.call("POST topics/a?retain=true", "x", key, quoted).is(200).replayed(), false)
		for _, yes := range []string{"True", "TRUE", "1"} {
			equal(t, s.call("POST topics/a?retain="+yes, "x", key, bare).is(200).replayed(), true)
		}
		for _, no := range []string{"False", "0"} {
			s.call("POST topics/a?retain="+no, "x", key, bare).is(422)
		}
	}
}

func TestARepeatGetsTheReplyThatACallerDidNotWaitFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{})
		s.call("POST request/alice", "x", key, "k").is(404) // without effect, so the key stays free
		requests := make(chan *host.Message, 2)
		s.connect(host.Options{Name: "alice", Listener: func(m *host.Message) { requests <- m }})
		ctx, hangUp := context.WithCancel(s.context())
		first := s.request("POST request/alice", strings.NewReader("x"), key, "k").WithContext(ctx)
		var group sync.WaitGroup
		group.Go(func() { _, _ = s.client().Do(first) })
		request := <-requests
		hangUp()
		group.Wait()
		request.Reply("late")
		equal(t, s.call("POST request/alice", "x", key, "k").is(200, "late").replayed(), true)

		group.Go(func() { (<-requests).Reply(make([]byte, 1<<20)) })
		equal(t, len(s.call("POST request/alice", "x", key, "large").is(200).body), 1<<20)
		s.call("POST request/alice", "x", key, "large").is(409, "too large")
		group.Wait()
		equal(t, len(requests), 0)
	})
}

func TestABusyUserKeepsWithinMemoryAndLeavesTheKeysOfOthers(t *testing.T) {
	t.Parallel()
	settings := withLogins()
	settings.Limits.Memory = 1 << 20
	s := start(t, server.Config{Settings: settings})
	quiet := s.with(token("quiet", allRights))
	quiet.call("POST topics/a", "", key, "k").is(200)
	for i := range 300 {
		s.call("POST topics/a", "", key, fmt.Sprint(i)).is(200)
	}
	if used := s.Services().Budget.UsedBy(budget.API); used > 64<<10 {
		t.Errorf("the keys take %d bytes", used)
	}
	equal(t, quiet.call("POST topics/a", "", key, "k").replayed(), true)
	equal(t, s.call("POST topics/a", "", key, "299").replayed(), true)
	equal(t, s.call("POST topics/a", "", key, "0").replayed(), false)
}

func TestKeysOutliveARestart(t *testing.T) {
	t.Parallel()
	config := server.Config{DataDir: t.TempDir(), Settings: withLogins()}
	s := start(t, config)
	unanswered := make(chan struct{})
	s.connect(host.Options{Name: "alice", Listener: func(m *host.Message) {
		if m.Text() == "ignore" {
			close(unanswered)
		} else {
			m.Reply("first")
		}
	}})
	s.call("POST queues/a", "1", key, "queue").is(200)
	s.call("POST request/alice"+patient, "x", key, "request").is(200)
	s.callAbsent("POST send/nobody", "x", key, "failed").is(404)
	var group sync.WaitGroup
	group.Go(func() { s.call("POST request/alice"+patient, "ignore", key, "cut").is(503, `"maybe":true`) })
	<-unanswered
	s.Close()
	group.Wait()

	s = start(t, config)
	equal(t, s.call("POST queues/a", "1", key, "queue").is(200, "queue:///a").replayed(), true)
	s.call("POST queues/a", "2", key, "queue").is(422)
	s.call("POST request/alice", "x", key, "request").is(200, "first")
	equal(t, s.callAbsent("POST send/nobody", "x", key, "failed").is(404).replayed(), false)
	cut := s.call("POST request/alice", "ignore", key, "cut").is(409, "interrupted")
	equal(t, [2]bool{cut.Maybe, cut.replayed()}, [2]bool{true, true})
	equal(t, fmt.Sprint(s.waiting("a")), "[1]")
}

func TestARestartFreesTheKeyOfACallThatReachedNobody(t *testing.T) {
	t.Parallel()
	config := server.Config{DataDir: t.TempDir()}
	s, calls := start(t, config), []string{"POST send/alice" + patient, "POST request/alice" + patient}
	s.callAbsent("POST send/alice", "x").is(404) // starts the caller's runtime
	body, memory := strings.Repeat("x", 1<<20), s.Services().Budget
	waiting := memory.UsedBy(budget.Buffers) + int64(2*len(calls)*len(body)) // the runtime has a copy by then
	var group sync.WaitGroup
	for _, line := range calls {
		group.Go(func() { s.call(line, body, key, line).is(503, `"maybe":false`) })
	}
	for ctx := s.context(); memory.UsedBy(budget.Buffers) < waiting; {
		must(0, ctx.Err())
		time.Sleep(time.Millisecond)
	}
	s.Close()
	group.Wait()

	s = start(t, config)
	var received atomic.Int64
	s.connect(host.Options{Name: "alice", Listener: func(m *host.Message) {
		if received.Add(1); m.WantsReply() {
			m.Reply("done")
		}
	}})
	for _, line := range calls {
		equal(t, s.call(line, body, key, line).is(200).replayed(), false)
	}
	equal(t, received.Load(), 2)
}

func startCluster(t *testing.T) ([]site, []server.Config) {
	configs := embedded.Members(t, 3, server.Config{ClusterTimeout: testclient.Timeout})
	sites := make([]site, len(configs))
	var group sync.WaitGroup
	for i := range sites {
		configs[i].Settings = withLogins()
		group.Go(func() { sites[i] = start(t, configs[i]) })
	}
	group.Wait()
	return sites, configs
}

func TestCluster(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	sites, _ := startCluster(t)
	checkRepeats(t, sites...)
	for _, s := range sites {
		s.call("POST queues/b", "1", key, "k").is(200)
		s.call("GET rooms/a/members", "").is(200, `"user":"alice"`)
		s.call("POST logs/a", "1", key, "log").is(200)
		s.call("GET rooms", "").is(200, `{"room":"a","members":1}`)
		s.call("GET logs", "").is(200, `"entries":1,`)
		s.call("POST topics/a", strings.Repeat("x", 1<<20)).is(200)
		s.with("").call("POST topics/a", strings.Repeat("x", 1<<20)).is(401)
		s.with("").begin(s.Addr(server.HTTP).String(), 1<<20).is(401)
	}

	owner := slices.IndexFunc(sites, func(s site) bool { return s.Services().Broker != nil })
	sites[owner].Close()
	for _, s := range slices.Delete(sites, owner, owner+1) {
		r := s.call("POST queues/b", "1", key, "k")
		for late := time.Now().Add(testclient.Timeout); r.status == 503 && time.Now().Before(late); {
			time.Sleep(100 * time.Millisecond)
			r = s.call("POST queues/b", "1", key, "k")
		}
		equal(t, r.is(200).replayed(), true)
		equal(t, fmt.Sprint(s.waiting("b")), "[1]")
		s.call("GET logs/a", "").is(200, `"text":"1"}]`)
	}
}
