package conservationtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

// A busyWorld has senders of all protocols, whose receivers are slow, full or away, on a node with rate limits.
type busyWorld struct {
	*rand.Rand // only the test's own goroutine uses it
	node       *bubble.Node
	ctx        context.Context
	rate       int // messages a second of each user but the backend; 0: none
	work       sync.WaitGroup

	mu      sync.Mutex
	sent    map[string]int // by stream: how many were confirmed
	arrived map[string]int // by stream: the number that must come next
	faults  []string
	total   map[string]int
}

// No sender is refused, every confirmed message arrives in order, none becomes a dead letter, no user exceeds its rate,
// and a bystander is never held up.
func TestABusyReceiverSlowsItsSenders(t *testing.T) {
	tier.Integration(t)
	log.SetOutput(io.Discard) // the clients' warnings
	defer log.SetOutput(os.Stderr)
	const usual = 30
	total := map[string]int{}
	for seed := range tier.EachSeed(usual) {
		var faults []string
		synctest.Test(t, func(t *testing.T) { faults = playBusy(t, rand.New(rand.NewPCG(seed, 0)), total) })
		for _, fault := range faults[:min(len(faults), 5)] {
			t.Errorf("seed %d: %s", seed, fault)
		}
	}
	t.Log(total)
	events := []string{"native waited", "stomp waited", "mqtt waited", "amqp waited", "webhook refused", "answers"}
	for _, event := range events {
		if total[event] == 0 && !tier.Narrowed(usual) {
			t.Errorf("no seed had %q", event)
		}
	}
}

func playBusy(t *testing.T, random *rand.Rand, total map[string]int) []string {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	w := &busyWorld{
		Rand: random, ctx: ctx, rate: oneOf(random, 0, 0, 5, 50),
		sent: map[string]int{}, arrived: map[string]int{}, total: total,
	}
	limit := destinations.Setting{Match: "#", MaxMessages: oneOf(random, 1, 3, 20), DeadLetter: "queue:///failed"}
	if random.IntN(4) == 0 {
		limit.MaxMessages, limit.MaxBytes = 0, 8000
	}
	config := &destinations.Config{Settings: []destinations.Setting{limit}}
	config.Auth.JWT = &destinations.JWT{Secret: secret}
	config.Auth.Grants = []destinations.Grant{{
		When: destinations.Condition{"sub": {"bystander"}}, Limits: destinations.UserLimits{MessagesPerSecond: 1000},
	}}
	config.Limits.PerUser = destinations.Quota{MessagesPerSecond: w.rate, BytesPerSecond: w.rate * 1000}
	network := w.startEndpoint(t, config)
	const loopback = "127.0.0.1:0"
	w.node = bubble.StartOn(t, network, server.Config{Settings: config, STOMP: loopback, MQTT: loopback, AMQP: loopback})

	receiver := w.connect("receiver")
	must(receiver.Queue("failed").Consume(ctx, func(d *host.Delivered) error {
		w.fault("%.20s is a dead letter", d.Text())
		return nil
	}))
	must(receiver.Topic("news::archive").Subscribe(ctx, w.slowHandler()))
	late, handler := time.Duration(oneOf(random, 0, 3, 8, 25))*time.Second, w.slowHandler()
	w.work.Go(func() {
		time.Sleep(late)
		must(receiver.Queue("jobs").Consume(ctx, handler))
	})
	for _, protocol := range testclient.Protocols {
		to := oneOf(random, "queue:///jobs", "topic:///news", "queue:///hook")
		if late > 10*time.Second && protocol != testclient.MQTT && protocol != testclient.Native {
			to = "topic:///news" // STOMP and AMQP tell their programs after 10 s
		}
		w.startSender(protocol, to)
	}
	w.startCallers()
	watched := make(chan struct{})
	go w.watch(w.connect("bystander"), watched)
	w.work.Wait()
	for end := time.Now().Add(time.Hour); w.missing() != "" && time.Now().Before(end); {
		time.Sleep(time.Second)
	}
	stop()
	<-watched
	if missing := w.missing(); missing != "" {
		w.fault("LOST: %s", missing)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.faults
}

func (w *busyWorld) fault(format string, values ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.faults = append(w.faults, fmt.Sprintf(format, values...))
}

func (w *busyWorld) count(event string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.total[event]++
}

func tokenOf(user string) string {
	all := destinations.Right{Pattern: "#", Send: true, Consume: true, CreateAddress: true}
	t := auth.Token{User: user, Expires: time.Now().Add(24 * time.Hour), Rights: []destinations.Right{all}}
	return must(t.Sign([]byte(secret)))
}

func (w *busyWorld) connect(user string) *host.Runtime {
	return w.node.Connect(host.Options{Token: tokenOf(user)})
}

func (w *busyWorld) slowHandler() func(*host.Delivered) error {
	takes := oneOf[time.Duration](w.Rand, 0, 20, 300) * time.Millisecond
	return func(d *host.Delivered) error {
		time.Sleep(takes)
		w.arrive(d.Text(), true)
		return nil
	}
}

// arrive takes a body "STREAM NUMBER PADDING".
func (w *busyWorld) arrive(body string, ordered bool) {
	fields := strings.Fields(body)
	w.mu.Lock()
	want := w.arrived[fields[0]]
	w.arrived[fields[0]]++
	w.mu.Unlock()
	if ordered && fields[1] != strconv.Itoa(want) {
		w.fault("%s delivered %s in place of %d", fields[0], fields[1], want)
	}
}

func (w *busyWorld) missing() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	for stream, sent := range w.sent {
		if w.arrived[stream] != sent {
			return fmt.Sprintf("%d of the %d messages of %s have arrived", w.arrived[stream], sent, stream)
		}
	}
	return ""
}

func (w *busyWorld) startSender(protocol, to string) {
	count, padding := 10+w.IntN(30), strings.Repeat("x", oneOf(w.Rand, 0, 500, 3000))
	send, end := w.sender(protocol, to)
	w.work.Go(func() {
		defer end()
		began := time.Now()
		for n := range count {
			if err := send(fmt.Sprint(protocol, " ", n, " ", padding)); err != nil {
				w.fault("%s was refused by %s: %v", protocol, to, err)
				return
			}
			w.mu.Lock()
			w.sent[protocol]++
			w.mu.Unlock()
		}
		took := time.Since(began)
		if took > 0 {
			w.count(protocol + " waited")
		}
		if w.rate > 0 && took.Seconds()+0.001 < float64(count-w.rate)/float64(w.rate) {
			w.fault("%s sent %d messages in %v, at a limit of %d a second", protocol, count, took, w.rate)
		}
	})
}

// sender connects a client. Like real ones, the MQTT 5 client repeats a message only after its connection has ended.
func (w *busyWorld) sender(protocol, to string) (send func(body string) error, end func()) {
	if protocol == testclient.Native {
		r := w.connect(protocol)
		return func(body string) error {
			ctx, cancel := context.WithTimeout(w.ctx, 2*time.Minute)
			defer cancel()
			if strings.HasPrefix(to, "topic:") {
				return r.Topic(to).Publish(ctx, body)
			}
			return r.Queue(to).Send(ctx, body)
		}, func() {}
	}
	login := testclient.Login{Node: w.node, Dial: w.node.Network.Dial, Token: tokenOf(protocol), ID: protocol}
	c := testclient.Connect(protocol, login)
	indirect := w.IntN(3) == 0
	return func(body string) error {
		for {
			err := c.Send(testclient.Message{To: to, Body: body, Indirect: indirect})
			if !errors.Is(err, testclient.ErrDisconnected) {
				return err
			}
			w.count("reconnects")
			c.Drop()
			c = testclient.Connect(protocol, login)
		}
	}, func() { c.Close() }
}

// startCallers asks a rate-limited backend more than a temporary queue holds, over a slow link. A near caller must not
// wait behind the far one, unless the backend's rate is used up.
func (w *busyWorld) startCallers() {
	answer := strings.Repeat("a", oneOf(w.Rand, 10, 900, 20_000))
	must(w.connect("backend").Queue("ask").Consume(w.ctx, func(d *host.Delivered) error {
		w.count("answers")
		return d.Reply(d.Text() + answer)
	}))
	router := w.node.StartRouter()
	far, near := w.node.ConnectThrough(router, host.Options{Token: tokenOf("far")}), w.connect("near")
	router.Down.SetShape(testbed.Shape{Rate: 30_000, Delay: 100 * time.Millisecond, Buffer: 100_000})
	ask := func(r *host.Runtime, question string) {
		ctx, cancel := context.WithTimeout(w.ctx, 4*time.Minute)
		defer cancel()
		if got, err := r.Queue("ask").Request(ctx, question); err != nil {
			w.fault("request %s: %v", question, err)
		} else if got.Text() != question+answer {
			w.fault("request %s got %.20s", question, got.Text())
		}
	}
	for n := range 5 + w.IntN(25) {
		w.work.Go(func() { ask(far, fmt.Sprint("far ", n)) })
	}
	w.work.Go(func() {
		time.Sleep(3 * time.Second)
		began := time.Now()
		ask(near, "near")
		if took := time.Since(began); w.rate == 0 && took > time.Second {
			w.fault("the near caller has waited %v", took)
		}
	})
}

// watch sends more than the other users may to a queue that keeps up, and expects no delay at all.
func (w *busyWorld) watch(r *host.Runtime, done chan<- struct{}) {
	defer close(done)
	taken := make(chan struct{}, 1)
	must(r.Queue("quick").Consume(w.ctx, func(*host.Delivered) error {
		taken <- struct{}{}
		return nil
	}))
	for n := 0; n < 40 && w.ctx.Err() == nil; n++ {
		began := time.Now()
		err := r.Queue("quick").Send(context.Background(), "")
		if took := time.Since(began); err != nil || took > 0 {
			w.fault("the bystander has waited %v: %v", took, err)
			return
		}
		select {
		case <-taken:
		case <-w.ctx.Done():
		}
		time.Sleep(150 * time.Millisecond)
	}
}
