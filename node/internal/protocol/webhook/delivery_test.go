package webhook

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/broker"
)

const (
	jobs        = "queue:///jobs"
	deadLetters = "queue:///dead-letters"
)

var oneHook = "webhooks:" + hookFor("a", jobs)

func TestAnOutageOfMinutesLosesNothing(t *testing.T) {
	const outage, count = 4 * time.Minute, 40
	for _, failure := range []int{0, 301, 400, 401, 404, 410, 429, 500, 502, 503, -1} { // 0 refuses, -1 hangs up
		for _, m := range []broker.Message{{}, {Group: "g"}} {
			t.Run(fmt.Sprint(failure, m.Group), func(t *testing.T) {
				var delivered sync.Map
				answer := func(_ http.ResponseWriter, r request) int {
					if r.at >= outage {
						delivered.Store(r.id, true)
						return http.StatusNoContent
					} else if failure < 0 {
						panic(http.ErrAbortHandler)
					}
					return failure
				}
				withFixture(t, oneHook, answer, func(b *fixture) {
					b.down.Store(failure == 0)
					b.post(jobs, m) // alone at first, so that it takes all the attempts
					b.after(outage - 5*time.Second)
					for range count - 1 {
						b.post(jobs, m)
					}
					b.after(5 * time.Second)
					b.down.Store(false)
					b.after(3 * time.Minute)
					ids := 0
					for range delivered.Range {
						ids++
					}
					b.expect("distinct IDs delivered", ids, count)
					b.expect("dead letters", len(b.waiting(deadLetters)), 0)
					b.expectLog(`msg="webhook request failed" webhook=a`)
					b.expectLog(`msg="webhook delivers again" webhook=a`)
				})
			})
		}
	}
}

func TestAnUnreachableEndpointIsProbedAndUsesNoAttempts(t *testing.T) {
	withFixture(t, oneHook, always(200), func(b *fixture) {
		b.down.Store(true)
		b.send(jobs, strings.Fields(strings.Repeat("x ", 500))...)
		b.after(time.Hour)
		b.expect("messages left in the queue", len(b.waiting(jobs)), 500)
		if most := int64(time.Hour/lastPause) + 100; b.dials.Load() > most {
			t.Errorf("%d connections were tried, want at most %d", b.dials.Load(), most)
		}
		b.down.Store(false)
		b.expect("requests", len(b.after(lastPause)), 500)
	})
}

func TestAFailingMessageBecomesADeadLetterAndKeepsItsID(t *testing.T) {
	answer := func(_ http.ResponseWriter, r request) int {
		if r.text == "bad" && r.at < time.Hour {
			return 500
		}
		return 200
	}
	withFixture(t, "webhooks:"+hookFor("a", "topic:///t.#", "concurrency: 1"), answer, func(b *fixture) {
		b.send("topic:///t.x", "bad", "good")
		b.expect("without a pause", summary(b.after(0)), "a:bad a:good")
		b.expect("requests", len(b.after(time.Hour)), 11)
		reason := b.waiting(deadLetters)[0].Header(broker.DeadLetterReason)
		b.expect("reason", reason, "webhook a: HTTP 500 Internal Server Error")
		_, err := b.broker.Requeue(b.at(deadLetters), broker.RequeueOptions{})
		b.must(err)
		all := b.after(0)
		b.expect("requests after the requeue", len(all), 12)
		for _, r := range all[2:] {
			b.expect("ID and body of a repeat", r.id+string(r.body), all[0].id+string(all[0].body))
		}
		stats := b.service.Stats()[0]
		b.expect("stats", fmt.Sprint(stats.Requests, stats.Backlog), "[2 10 0] 0")
	})
}

func TestMessagesThatAlwaysFailDoNotStarveOthers(t *testing.T) {
	const forever = "\naddressSettings: [{match: jobs, maxDeliveryAttempts: -1}]"
	answer := func(_ http.ResponseWriter, r request) int {
		if r.text == "hang" {
			<-r.Context().Done()
		}
		status, _ := strconv.Atoi(r.text)
		return status
	}
	withFixture(t, oneHook+forever, answer, func(b *fixture) {
		b.send(jobs, strings.Fields(strings.Repeat("503 500 ", 30)+strings.Repeat("hang ", 10))...)
		for n := range 20 {
			b.send(jobs, "200")
			b.expect("accepted within 5 s", strings.Count(summary(b.after(5*time.Second)), "200"), n+1)
		}
	})
}

func TestAddressSettingsReplaceTheRetries(t *testing.T) {
	const settings = "\naddressSettings: [{match: jobs, maxDeliveryAttempts: 4, deadLetter: 'queue:///failed', " +
		"redeliveryDelay: 10ms}]"
	for _, group := range []string{"", "g"} {
		withFixture(t, oneHook+settings, always(500), func(b *fixture) {
			b.post(jobs, broker.Message{Group: group})
			b.expect("requests", len(b.after(100*time.Millisecond)), 4)
			b.expect("dead letters", len(b.waiting("queue:///failed")), 1)
		})
	}
}

func TestRetryAfterPausesTheWebhook(t *testing.T) {
	for _, after := range []string{"90", "Sat, 01 Jan 2000 00:01:30 GMT"} {
		answer := func(w http.ResponseWriter, _ request) int {
			w.Header().Set("Retry-After", after)
			return http.StatusTooManyRequests
		}
		withFixture(t, oneHook, answer, func(b *fixture) {
			b.send(jobs, "1")
			b.after(time.Second)
			b.send(jobs, "2")
			b.expect("during the pause", summary(b.after(88*time.Second)), "a:1")
			if len(b.after(time.Second)) < 2 {
				t.Error("the pause did not end")
			}
		})
	}
}

func TestRedirectsAreNotFollowed(t *testing.T) {
	for _, status := range []int{301, 302, 303, 307, 308} {
		answer := func(w http.ResponseWriter, _ request) int {
			w.Header().Set("Location", "/elsewhere")
			return status
		}
		withFixture(t, oneHook, answer, func(b *fixture) {
			b.send(jobs, "1")
			b.expect("requests", summary(b.after(2*time.Second)), "a:1 a:1")
			b.expectLog("redirects are not followed")
		})
	}
}

func TestASlowEndpointHoldsUpNothingElse(t *testing.T) {
	repeat := func(write func(http.ResponseWriter)) func(http.ResponseWriter, request) {
		return func(w http.ResponseWriter, r request) {
			for ; r.Context().Err() == nil; time.Sleep(10 * time.Millisecond) {
				write(w)
			}
		}
	}
	for name, c := range map[string]struct {
		answer  func(http.ResponseWriter, request)
		backlog int
	}{
		"silent":      {func(_ http.ResponseWriter, r request) { <-r.Context().Done() }, 20},
		"endless 1xx": {repeat(func(w http.ResponseWriter) { w.WriteHeader(http.StatusEarlyHints) }), 20},
		"endless 200": {repeat(func(w http.ResponseWriter) { _, _ = w.Write(make([]byte, 32<<10)) }), 0},
		"trickle": {repeat(func(w http.ResponseWriter) {
			_, _ = w.Write([]byte("x"))
			w.(http.Flusher).Flush()
		}), 0},
	} {
		t.Run(name, func(t *testing.T) {
			answer := func(w http.ResponseWriter, r request) int {
				if r.URL.Path == "/slow" {
					c.answer(w, r)
				}
				return 0
			}
			yaml := "webhooks:" + hookFor("slow", "topic:///t", "timeout: 5s") + hookFor("fast", "topic:///t")
			withFixture(t, yaml, answer, func(b *fixture) {
				b.send("topic:///t", strings.Fields(strings.Repeat("x ", 20))...)
				got := summary(b.after(0))
				b.expect("fast requests", strings.Count(got, "fast"), 20)
				b.expect("slow requests", strings.Count(got, "slow"), defaultConcurrency)
				if b.after(6 * time.Second); c.backlog > 0 {
					b.expectLog("no answer within 5s")
				}
				began := time.Now()
				if b.stop(); time.Since(began) > stopGrace {
					t.Errorf("stopping took %v", time.Since(began))
				}
				b.expect("messages kept", b.broker.Stats().Waiting, c.backlog)
			})
		})
	}
}

func TestConnectionsAreReusedAndRequestsBounded(t *testing.T) {
	var running atomic.Int64
	answer := func(w http.ResponseWriter, _ request) int {
		defer running.Add(-1)
		if n := running.Add(1); n > 4 {
			t.Errorf("%d requests at once", n)
		}
		time.Sleep(time.Millisecond)
		_, _ = w.Write([]byte("thanks"))
		return 0
	}
	withFixture(t, "webhooks:"+hookFor("a", jobs, "concurrency: 4"), answer, func(b *fixture) {
		b.send(jobs, strings.Fields(strings.Repeat("x ", 400))...)
		b.expect("requests", len(b.after(100*time.Millisecond)), 400)
		if b.dials.Load() > 8 {
			t.Errorf("%d connections", b.dials.Load())
		}
	})
}

// Whatever the endpoint does, each message is accepted once or becomes a dead letter, and a group keeps its order.
func TestGroupsKeepTheirOrderThroughFailures(t *testing.T) {
	for seed := range tier.EachSeed(8) {
		var mu sync.Mutex
		random, accepted, last := rand.New(rand.NewPCG(seed, 0)), map[string]int{}, map[string]int{}
		pick := func(n int) int {
			mu.Lock()
			defer mu.Unlock()
			return random.IntN(n)
		}
		answer := func(w http.ResponseWriter, r request) int {
			time.Sleep(time.Duration(pick(50)) * time.Millisecond)
			status := []int{200, 200, 200, 200, 500, 503}[pick(6)]
			w.Header().Set("Connection", "close") // so that the next request meets the refusals
			mu.Lock()
			defer mu.Unlock()
			n, _ := strconv.Atoi(r.text)
			if key := r.Data.Group; key != "" {
				if n < last[key] {
					t.Errorf("seed %d: %d came after %d in %s", seed, n, last[key], key)
				}
				last[key] = n
			}
			if status == 200 {
				accepted[r.text]++
			}
			return status
		}
		withFixture(t, "webhooks:"+hookFor("a", jobs, "concurrency: 3"), answer, func(b *fixture) {
			const count = 60
			for n := range count {
				m := []broker.Message{{}, {Group: "g"}, {Group: "h"}}[pick(3)]
				m.Body, m.Text = []byte(strconv.Itoa(n)), true
				b.post(jobs, m)
				b.down.Store(pick(5) == 0)
				b.after(time.Duration(pick(100)) * time.Millisecond)
			}
			b.down.Store(false)
			b.after(time.Hour)
			for _, m := range b.waiting(deadLetters) {
				accepted[string(m.Body)]++
			}
			for n := range count {
				b.expect(fmt.Sprintf("seed %d: outcomes of %d", seed, n), accepted[strconv.Itoa(n)], 1)
			}
		})
	}
}

func TestARetryDoesNotFollowANewerLastValue(t *testing.T) {
	answer := func(_ http.ResponseWriter, r request) int {
		if r.text == "old" {
			return 500
		}
		return 200
	}
	withFixture(t, oneHook+"\naddresses: ['queue:///jobs?last-value=true']", answer, func(b *fixture) {
		for _, text := range []string{"old", "new"} {
			b.post(jobs, broker.Message{LastValue: "v", Body: []byte(text), Text: true})
			b.after(time.Millisecond)
		}
		b.expect("requests", summary(b.after(time.Hour)), "a:new a:old")
	})
}

func TestAnExpiredMessageIsNotPosted(t *testing.T) {
	answer := func(http.ResponseWriter, request) int {
		time.Sleep(time.Second)
		return 200
	}
	withFixture(t, "webhooks:"+hookFor("a", jobs, "concurrency: 1"), answer, func(b *fixture) {
		b.send(jobs, "1")
		b.post(jobs, broker.Message{Expires: time.Now().Add(time.Millisecond)})
		b.send(jobs, "2")
		b.expect("requests", summary(b.after(time.Minute)), "a:1 a:2")
	})
}

func TestReloads(t *testing.T) {
	withFixture(t, "", always(200), func(b *fixture) {
		reload := func(hooks ...string) { b.configure("webhooks:" + strings.Join(hooks, "")) }
		b.down.Store(true)
		reload(hookFor("a", "topic:///old.*"), hookFor("idle", "topic:///idle"), hookFor("q", jobs))
		b.send("topic:///old.x", "1")
		reload(hookFor("a", "topic:///new"), hookFor("idle", "topic:///idle"))
		b.expectLog(`which keeps what is sent to it" webhook=q queue=queue:///jobs`)
		b.send("topic:///old.x", "not collected")
		b.send("topic:///new", "2")

		reload()
		b.send("topic:///new", "not collected")
		b.expectLog(`webhook=a messages=2 command="hyroute subscriptions delete subscription:///`)
		b.expect("stats", fmt.Sprint(b.service.Stats()), fmt.Sprint([]Stats{{Name: "a", Backlog: 2}}))

		reload(hookFor("a", "topic:///new"))
		b.after(time.Minute)
		b.down.Store(false)
		reload(strings.Replace(hookFor("a", "topic:///new"), "/a?", "/moved?", 1))
		b.expect("requests", summary(b.after(0)), "moved:1 moved:2")
	})
}

func TestAChangeFromATopicToAQueuePostsTheBacklog(t *testing.T) {
	for _, removedFirst := range []bool{false, true} {
		var running, failures atomic.Int64
		answer := func(_ http.ResponseWriter, r request) int {
			if running.Add(1) > 1 {
				t.Error("two requests at once")
			}
			defer running.Add(-1)
			time.Sleep(10 * time.Millisecond)
			if r.text == "bad" && failures.Add(1) <= 6 { // for over a minute
				return 500
			}
			return 200
		}
		withFixture(t, "webhooks:"+hookFor("a", "topic:///news"), answer, func(b *fixture) {
			b.down.Store(true)
			b.send("topic:///news", "bad", "1", "2", "3", "4", "5")
			if removedFirst {
				b.configure("")
			}
			b.configure("webhooks:" + hookFor("a", jobs, "concurrency: 1"))
			b.send("topic:///news", "not collected")
			b.send(jobs, "6")
			b.after(time.Minute)
			b.down.Store(false)
			b.after(20 * time.Second)
			b.expect("backlog beside a failing message", b.service.Stats()[0].Backlog, 1)

			b.after(2 * time.Minute)
			b.expect("subscriptions", len(b.broker.Subscriptions()), 0)
			b.send(jobs, "7")
			want := "a:1 a:2 a:3 a:4 a:5 a:6 a:7" + strings.Repeat(" a:bad", 7)
			b.expect("requests", summary(b.after(time.Second)), want)
			b.expect("warns of a removal", strings.Contains(b.logged(), "a removed webhook"), removedFirst)
		})
	}
}

func TestADeletedQueueIsCreatedAgain(t *testing.T) {
	withFixture(t, oneHook, always(200), func(b *fixture) {
		b.broker.Delete(b.at(jobs))
		b.send(jobs, "1")
		b.expect("requests", summary(b.after(reopenPause)), "a:1")
	})
}
