package federation_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/federation"
	"github.com/hyroute/hyroute/node/internal/protocol/native"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
	"github.com/hyroute/hyroute/node/server"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	nearDomain, nearAddress = "near.localhost", "127.0.0.1:8081"
	farDomain, farAddress   = "far.localhost", "127.0.0.1:8082"
	nowhere                 = "127.0.0.1:8083"

	delay     = 10 * time.Millisecond // one way
	roundTrip = 2 * delay
	// recovery is enough for the nodes to reconnect after any outage, and to repeat their requests.
	recovery = 20 * time.Second
)

var (
	farQueue   = queueAt(farDomain, "q")
	otherQueue = queueAt(farDomain, "other")
	localQueue = queueAt("", "q")
)

func must[T any](value T, err error) T { return testclient.Must(value, err) }

func queueAt(host, name string) address.Destination {
	return must(address.Queue("queue://" + host + "/" + name))
}

func socketURL(address string) string { return "ws://" + address + "/ws" }

// pass lets time go by, and returns when all that was due has happened.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// A pair is a Broker and its peer, a whole node. The Broker has a runtime of its own at another node, so that it can
// have a journal in memory and a budget that nothing else uses, and can crash.
type pair struct {
	t           *testing.T
	network     memnet.Network
	there, back *testbed.Router // for the connections to the peer, and for those that the peer opens

	far       *bubble.Node
	farConfig string

	near    *federation.Broker
	runtime *host.Runtime
	key     *identity.Key
	peers   map[string]destinations.Peer
	log     *journaltest.Log // nil unless the Broker is durable
	budgets []*budget.Budget // of each run
	clients []*client
}

// withPair is runPair beside other tests.
func withPair(t *testing.T, farConfig string, test func(t *testing.T, p *pair)) {
	t.Parallel()
	runPair(t, farConfig, test)
}

// runPair runs a test in virtual time. Afterwards all memory must be free, and synctest fails if a goroutine is left.
func runPair(t *testing.T, farConfig string, test func(t *testing.T, p *pair)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pair{t: t, farConfig: farConfig, key: must(identity.New())}
		p.there = testbed.StartRouterOn(t, &p.network, socketURL(farAddress))
		p.back = testbed.StartRouterOn(t, &p.network, socketURL(nearAddress))
		p.shape(testbed.Shape{Delay: delay})
		p.peers = map[string]destinations.Peer{farDomain: {Domain: farDomain, URL: p.there.URL}}
		bubble.StartOn(t, &p.network, server.Config{Domain: nearDomain, Listen: nearAddress})
		p.startFar()
		p.startNear()
		defer p.expectNothingLeft()
		test(t, p)
	})
}

func (p *pair) expectNothingLeft() {
	for _, c := range p.clients {
		c.Close()
	}
	p.stopNear()
	pass(5 * time.Second) // a consumer finds out at its next keepalive
	for run, b := range p.budgets {
		if held := b.UsedBy(budget.Buffers); held != 0 {
			p.t.Errorf("run %d has not released %d bytes", run, held)
		}
	}
}

func (p *pair) startFar() {
	config := must(destinations.ReadConfig(strings.NewReader(p.farConfig + "\naddresses: ['queue:///q']")))
	config.Peers = map[string]destinations.Peer{nearDomain: {URL: p.back.URL}}
	p.far = bubble.StartOn(p.t, &p.network, server.Config{Domain: farDomain, Listen: farAddress, Settings: &config})
}

func (p *pair) startNear() {
	memory := &broker.Memory{Budget: budget.New(1 << 30), Drops: drops.New(slog.New(slog.DiscardHandler))}
	p.budgets = append(p.budgets, memory.Budget)
	if p.log != nil {
		testbed.Check(p.t, memory.Restore(p.log.Open(p.t)))
	}
	testbed.Check(p.t, memory.Create(broker.Address{Destination: localQueue, Settings: broker.Settings{Messages: 2}}))
	p.runtime = must(host.Connect(p.t.Context(), socketURL(nearAddress), host.Options{
		Domain: nearDomain, Key: p.key, Nodes: map[string]string{farDomain: p.there.URL}, Dial: p.network.Dial,
		NoDirect: true, Encryption: host.EncryptionPrefer,
	}))
	must(p.runtime.Register(p.runtime.URL()+"/"+native.Name, func(*host.Message) {}))
	testbed.Check(p.t, p.runtime.Registered(p.t.Context()))
	p.near = &federation.Broker{Memory: memory}
	p.near.Connect(p.runtime, p.peers)
}

// stopNear stops the Broker as a node does.
func (p *pair) stopNear() {
	p.near.Leave()
	p.runtime.Close()
	synctest.Wait()
	if p.log != nil {
		p.near.Journal().Close()
	}
}

// crashNear stops the Broker without a word to the peer or to the disk.
func (p *pair) crashNear() {
	synctest.Wait()
	if p.log != nil {
		p.log = p.log.Crash()
	}
	p.disconnect()
	p.stopNear()
	p.reconnect()
}

func (p *pair) makeDurable() {
	p.stopNear()
	p.log = new(journaltest.Log)
	p.startNear()
}

// stored returns how many messages for peers a crash would leave.
func (p *pair) stored() int {
	synctest.Wait()
	return len(p.log.Crash().Open(p.t).Recovered(journal.Forward))
}

func (p *pair) routers() []*testbed.Router { return []*testbed.Router{p.there, p.back} }

func (p *pair) shape(s testbed.Shape) {
	for _, r := range p.routers() {
		r.Up.SetShape(s)
		r.Down.SetShape(s)
	}
}

// disconnect cuts the link until reconnect.
func (p *pair) disconnect() {
	for _, r := range p.routers() {
		r.PointAt(socketURL(nowhere))
		r.CutAny()
	}
}

func (p *pair) reconnect() {
	p.there.PointAt(socketURL(farAddress))
	p.back.PointAt(socketURL(nearAddress))
}

// stallAnswers holds up what the peer sends.
func (p *pair) stallAnswers(d time.Duration) {
	p.there.Down.Stall(d)
	p.back.Up.Stall(d)
}

// warmUp opens the link and the sessions, so that a request takes a round trip.
func (p *pair) warmUp() {
	testbed.Check(p.t, p.near.Send(otherQueue, numbered(otherQueue, 0)))
	p.farQueue(otherQueue.Name).Delete()
	pass(time.Second)
}

func numbered(to address.Destination, number int) *broker.Message {
	return &broker.Message{To: to, QoS: 1, Body: fmt.Append(nil, number)}
}

func padded(m *broker.Message, padding int) *broker.Message {
	m.Body = append(m.Body, strings.Repeat(" ", padding)...)
	return m
}

func numberOf(m *broker.Message) int { return must(strconv.Atoi(strings.TrimSpace(string(m.Body)))) }

// span returns the numbers from first up to, and without, end.
func span(first, end int) (numbers []int) {
	for n := first; n < end; n++ {
		numbers = append(numbers, n)
	}
	return numbers
}

// forward begins a send, and returns where its result will be.
func (p *pair) forward(m *broker.Message) chan error {
	result := make(chan error, 1)
	p.near.Commit(broker.Batch{Sends: []*broker.Message{m}}, func(err error) { result <- err })
	return result
}

func (p *pair) forwardAll(to address.Destination, numbers ...int) (results []chan error) {
	for _, n := range numbers {
		results = append(results, p.forward(numbered(to, n)))
	}
	return results
}

func (p *pair) expectConfirmed(results ...chan error) {
	p.t.Helper()
	for _, result := range results {
		testbed.Check(p.t, <-result)
	}
}

func (p *pair) farBroker() *broker.Memory { return p.far.Services().Broker.Local() }

func (p *pair) farQueue(name string) broker.Queue {
	return must(p.farBroker().Queue(queueAt("", name)))
}

// fill puts messages into the peer's queue, at the peer.
func (p *pair) fill(numbers ...int) {
	for _, n := range numbers {
		testbed.Check(p.t, p.farBroker().Send(localQueue, numbered(localQueue, n)))
	}
}

func numbersOf(messages []*broker.Message) (numbers []int) {
	for _, m := range messages {
		numbers = append(numbers, numberOf(m))
	}
	return numbers
}

// expectWaiting checks which messages wait in a queue of the peer.
func (p *pair) expectWaiting(name string, want ...int) {
	p.t.Helper()
	if got := numbersOf(p.farQueue(name).Browse()); !slices.Equal(got, want) {
		p.t.Errorf("the peer's queue %s has %v, want %v", name, got, want)
	}
}

// expectHeld checks how many messages the peer has given to consumers, and not seen settled.
func (p *pair) expectHeld(want int) {
	p.t.Helper()
	if got := p.farBroker().Stats().Unacknowledged; got != want {
		p.t.Errorf("the peer has %d unacknowledged messages, want %d", got, want)
	}
}

func expectElapsed(t *testing.T, start time.Time, least, most time.Duration) {
	t.Helper()
	if took := time.Since(start); took < least || took > most {
		t.Errorf("it took %v, want %v to %v", took, least, most)
	}
}
