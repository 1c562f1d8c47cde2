package endurance_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/node/server"
)

// A feature is something that programs do again and again. It deletes what it has chosen to store.
type feature struct {
	name string
	use  func(*round)
}

var (
	clientFeatures = []feature{
		{"closing-visitors", (*round).closingVisitor},
		{"vanishing-visitors", (*round).vanishingVisitor},
		{"addresses", (*round).address},
		{"lanes", (*round).lane},
		{"rooms", (*round).room},
		{"latest-keys", (*round).latestKeys},
		{"streams", (*round).stream},
		{"topics", (*round).topic},
		{"queues", (*round).queue},
		{"groups", (*round).group},
	}
	features = slices.Concat(clientFeatures, []feature{
		{"http", (*round).httpCaller},
		{"stomp", func(r *round) { r.protocolClients(testclient.STOMP, "/topic/devices.") }},
		{"mqtt", func(r *round) { r.protocolClients(testclient.MQTT, "devices/") }},
		{"amqp", func(r *round) { r.protocolClients(testclient.AMQP, "/topic/devices.") }},
	})
	directFeatures = []feature{
		{"closing-peers", (*round).closingPeer},
		{"vanishing-peers", (*round).vanishingPeer},
		{"streams", (*round).stream},
		{"rooms", (*round).room},
		{"latest-keys", (*round).latestKeys},
	}
)

// A round is one use of a feature.
type round struct {
	*world
	ctx  context.Context
	name string         // no other round has it
	node *server.Server // for the round's own clients
}

// deliver sends a new text, and waits until a client has received it.
func (r *round) deliver(send func(text string) error) {
	text := fmt.Sprintf("t%07d", r.texts.Add(1))
	wait := r.expect(r.ctx, text)
	check(send(text))
	wait()
}

func (r *round) address() {
	named := must(r.backend.Register("backend-"+r.name, echo))
	defer named.Close()
	check(named.Ready(r.ctx))
	must(r.partner.Request(r.ctx, named.Address(), r.name))

	published := "comm://" + r.partner.Domain() + "/backend-" + r.name + "/changes"
	changes := must(r.partner.Register(published, func(m *host.Message) { r.arrived(m.Text()) }))
	defer changes.Close()
	check(changes.Ready(r.ctx))
	r.deliver(func(text string) error {
		_, err := r.backend.Post(host.Draft{From: named.Address(), To: changes.Address(), Value: text}).Wait(r.ctx)
		return err
	})
}

func (r *round) lane() {
	for i := range 6 {
		must(r.partner.Ask(r.ctx, host.Draft{To: r.backend.Address(), Lane: fmt.Sprint(r.name, "-", i), Value: i}))
	}
}

// room streams an answer through a room and a log of its own.
func (r *round) room() {
	writer := must(r.backend.Join(r.ctx, r.name, host.JoinOptions{}))
	reader := must(r.partner.Join(r.ctx, r.name, host.JoinOptions{}))
	r.follow(must(reader.OpenLog(r.ctx, host.RoomLogOptions{Live: true})))
	log := must(writer.OpenLog(r.ctx, host.RoomLogOptions{Live: true}))
	r.deliver(func(text string) error { return log.Append(r.ctx, text) })
	check(writer.Broadcast(r.ctx, r.name))
	check(reader.Leave(r.ctx))
	check(log.Delete(r.ctx))
	check(writer.Leave(r.ctx))
}

// follow reads a log until its room closes. It returns when the reader has caught up.
func (w *world) follow(log *host.RoomLog) {
	current := make(chan struct{})
	caughtUp := sync.OnceFunc(func() { close(current) })
	go func() {
		defer caughtUp()
		for item, err := range log.Read(context.Background(), host.RoomLogReadOptions{}) {
			switch {
			case err != nil:
				return
			case item.Type == host.LogCurrent:
				caughtUp()
			case item.Type == host.LogEntry:
				w.arrived(item.Text())
			}
		}
	}()
	<-current
}

func (r *round) latestKeys() {
	lobby := r.backend.lobby
	for i := range 5 {
		key := fmt.Sprint(r.name, "-", i)
		check(lobby.Broadcast(r.ctx, host.Unordered{Key: "unordered-" + key, Value: key}))
		r.deliver(func(text string) error { return lobby.Broadcast(r.ctx, host.Latest{Key: key, Value: text}) })
	}
}

func (r *round) stream() {
	content := strings.NewReader(strings.Repeat(r.name, 1000))
	must(r.partner.SendStream(r.ctx, r.backend.Address(), content, host.StreamOptions{Name: r.name}))
}

func (r *round) topic() {
	o := host.ConsumeOptions{Durable: r.name, Selector: r.name + " IS NULL"}
	subscription := must(r.partner.Topic(r.name+".*").Subscribe(r.ctx, r.consume, o))
	r.deliver(func(text string) error { return r.backend.Topic(r.name+".a").Publish(r.ctx, text) })
	check(subscription.Forget(r.ctx))
}

func (r *round) queue() {
	consumer := must(r.partner.Queue(r.name).Consume(r.ctx, r.consume))
	r.deliver(func(text string) error { return r.backend.Queue(r.name).Send(r.ctx, text) })
	check(consumer.Close(r.ctx))
}

func (r *round) group() {
	p := host.Properties{Group: r.name, LastValue: r.name, Headers: map[string]string{r.name: r.name}}
	r.deliver(func(text string) error { return r.partner.Queue("jobs").Send(r.ctx, text, p) })
}
