package conservationtest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

func withConfig(t *testing.T, config string, test func(t *testing.T, node *bubble.Node)) {
	synctest.Test(t, func(t *testing.T) {
		settings := must(destinations.ReadConfig(strings.NewReader(config)))
		test(t, bubble.Start(t, server.Config{Settings: &settings, MQTT: "127.0.0.1:0"}))
	})
}

const oneMessage = "addressSettings: [{match: '#', maxMessages: 1}]"

// sendWithin returns how long a send has taken, and its error.
func sendWithin(deadline time.Duration, q host.Queue, value any) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	began := time.Now()
	err := q.Send(ctx, value)
	return time.Since(began), err
}

func wantRefusal(t *testing.T, reason string, err error) {
	t.Helper()
	if e, ok := errors.AsType[*host.Error](err); !ok || e.Code != host.Refused || e.Reason != reason || e.Maybe {
		t.Errorf("got %#v, want a certain refusal with %s", err, reason)
	}
}

func TestASendWaitsUntilItsDeadlineAndThenNamesTheCause(t *testing.T) {
	withConfig(t, oneMessage, func(t *testing.T, node *bubble.Node) {
		q := node.Connect(host.Options{}).Queue("q")
		must(node.Connect(host.Options{}).Queue("q").Consume(t.Context(), func(*host.Delivered) error {
			<-t.Context().Done()
			return nil
		}))
		must(0, q.Send(t.Context(), 0))
		// The long one outlasts several probes for a lost answer.
		for _, deadline := range []time.Duration{2 * time.Second, 30 * time.Second, 2 * time.Minute} {
			took, err := sendWithin(deadline, q, 1)
			if wantRefusal(t, "queue-full", err); took < deadline*2/3 || took >= deadline {
				t.Errorf("a send with a deadline of %v was refused after %v", deadline, took)
			}
		}
	})
}

func TestSendersStopWaitingForAQueueThatNobodyReads(t *testing.T) {
	withConfig(t, oneMessage, func(t *testing.T, node *bubble.Node) {
		q := node.Connect(host.Options{}).Queue("q")
		must(0, q.Send(t.Context(), 0))
		for _, want := range []time.Duration{10 * time.Second, 0} {
			took, err := sendWithin(30*time.Second, q, 1)
			if wantRefusal(t, "queue-full", err); took != want {
				t.Errorf("refused after %v, want %v", took, want)
			}
		}
	})
}

func TestASendThatCannotMeetItsDeadlineAtTheRateLimitIsRefusedAtOnce(t *testing.T) {
	withConfig(t, "limits: {perUser: {bytesPerSecond: 32KiB}}", func(t *testing.T, node *bubble.Node) {
		q := node.Connect(host.Options{}).Queue("q")
		upload := make([]byte, 2<<20)
		must(0, q.Send(t.Context(), upload))
		if took, err := sendWithin(30*time.Second, q, "small"); err != nil || took > 0 {
			t.Errorf("a small message behind an upload took %v: %v", took, err)
		}
		took, err := sendWithin(30*time.Second, q, upload)
		if wantRefusal(t, "rate-limit", err); took > time.Second {
			t.Errorf("the second upload was refused after %v", took)
		}
		if took, err := sendWithin(2*time.Minute, q, upload); err != nil || took < time.Minute {
			t.Errorf("with time enough, the second upload took %v: %v", took, err)
		}
	})
}

func TestASlowConsumerSlowsItsSenderAtTheMemoryBudget(t *testing.T) {
	withConfig(t, "limits: {memory: 4MiB}", func(t *testing.T, node *bubble.Node) {
		var handled atomic.Int32
		must(node.Connect(host.Options{}).Queue("q").Consume(t.Context(), func(*host.Delivered) error {
			time.Sleep(100 * time.Millisecond)
			handled.Add(1)
			return nil
		}, host.ConsumeOptions{Credit: 2}))
		q := node.Connect(host.Options{}).Queue("q")
		const count = 150
		for range count {
			must(0, q.Send(t.Context(), make([]byte, 50_000)))
		}
		if n := handled.Load(); n < count/3 {
			t.Errorf("the sender has finished after %d were handled, so the budget was never short", n)
		}
	})
}

func TestANewSubscriberGetsMoreRetainedMessagesThanItsBacklogHolds(t *testing.T) {
	withConfig(t, "addressSettings: [{match: '#', maxMessages: 10}]", func(t *testing.T, node *bubble.Node) {
		const devices = 300
		r := node.Connect(host.Options{})
		for n := range devices {
			must(0, r.Topic(fmt.Sprint("state.", n)).Publish(t.Context(), "old", host.Properties{Retain: true}))
		}
		var mu sync.Mutex
		got := map[string][]string{}
		note := func(who, text string) {
			mu.Lock()
			defer mu.Unlock()
			got[who] = append(got[who], text)
		}
		must(r.Topic("state.#").Subscribe(t.Context(), func(d *host.Delivered) error {
			time.Sleep(10 * time.Millisecond)
			note("native", d.Text())
			return nil
		}, host.ConsumeOptions{Credit: 2}))
		for _, durable := range []bool{false, true} {
			id := fmt.Sprint("mqtt-", durable)
			c := testclient.Connect(testclient.MQTT, testclient.Login{
				Node: node, Dial: node.Network.Dial, ID: id, Durable: durable, Credit: 2, Manual: true,
				Receive: func(d *testclient.Delivery) {
					note(id, d.Body)
					time.AfterFunc(10*time.Millisecond, func() { d.Settle(testclient.Accept, "") })
				},
			})
			defer c.Drop()
			must(0, c.Subscribe(testclient.Source{From: "state/#"}))
		}
		synctest.Wait()
		must(0, r.Topic("state.7").Publish(t.Context(), "new"))
		time.Sleep(time.Minute)
		mu.Lock()
		defer mu.Unlock()
		for _, who := range []string{"native", "mqtt-false", "mqtt-true"} {
			if all := got[who]; len(all) != devices+1 || all[devices] != "new" {
				t.Errorf("%s got %d messages, want %d and then the new one", who, len(all), devices)
			}
		}
	})
}

func TestASendBehindAnotherKeepsItsOwnDeadline(t *testing.T) {
	withConfig(t, oneMessage, func(t *testing.T, node *bubble.Node) {
		q := node.Connect(host.Options{}).Queue("q")
		must(0, q.Send(t.Context(), "first"))
		var patient sync.WaitGroup
		patient.Go(func() {
			if _, err := sendWithin(time.Hour, q, "patient"); err != nil {
				t.Error(err)
			}
		})
		time.Sleep(time.Second)
		_, err := sendWithin(2*time.Second, q, "hasty")
		wantRefusal(t, "queue-full", err)
		if got := consumeAll(t, node); got != "first patient" {
			t.Errorf("the queue had %q", got)
		}
		patient.Wait()
	})
}

func consumeAll(t *testing.T, node *bubble.Node, o ...host.Options) string {
	got := make(chan string, 10)
	must(node.Connect(append(o, host.Options{})[0]).Queue("q").Consume(t.Context(), func(d *host.Delivered) error {
		got <- d.Text()
		return nil
	}))
	time.Sleep(time.Minute)
	var all []string
	for len(got) > 0 {
		all = append(all, <-got)
	}
	return strings.Join(all, " ")
}

func TestTheSendOfAClientThatHasLeftNeedsItsCredentialsToTheEnd(t *testing.T) {
	for lasts, want := range map[time.Duration]string{time.Hour: "first held", 15 * time.Minute: "first"} {
		withConfig(t, oneMessage+"\nauth: {jwt: {secret: "+secret+"}}", func(t *testing.T, node *bubble.Node) {
			rights := []destinations.Right{{Pattern: "#", Send: true, CreateAddress: true}}
			token := must(auth.Token{User: "ann", Expires: time.Now().Add(lasts), Rights: rights}.Sign([]byte(secret)))
			r := node.Connect(host.Options{Token: token})
			must(0, r.Queue("q").Send(t.Context(), "first"))
			go sendWithin(time.Hour, r.Queue("q"), "held")
			time.Sleep(time.Second)
			r.Close()
			time.Sleep(17 * time.Minute) // the node forgets the login
			if got := consumeAll(t, node, host.Options{Token: tokenOf("worker")}); got != want {
				t.Errorf("with a token for %v, the queue had %q", lasts, got)
			}
		})
	}
}
