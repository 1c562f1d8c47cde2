package conservationtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

// shopQuota is the storage of each seed's second user, who only publishes to a topic.
const shopQuota = 32 << 10

// stored is what a seed on a small disk has had confirmed, beside the messages in its pools.
type stored struct {
	devices  []*testclient.MQTTClient // connected, with wills
	sessions []string                 // client IDs
	retained string
	entries  []string // of its room's log
	posts    []post
}

// A post is an HTTP call with an Idempotency-Key.
type post struct {
	to string
	*message
}

// storeOther is a step that stores something other than a plain message.
func (r *run) storeOther(life int) {
	steps := []func(){r.publishWill, r.retain, r.appendToLog, r.post, r.post, r.publishToIdleSubscriber}
	if life > 0 { // by now the seeds have their subscriptions
		steps = append(steps, r.connectDevices, r.connectDevices, r.connectDevices, r.leaveSessions)
	}
	pick(r, steps...)()
}

// admitted reports whether the node has stored something. Only a full disk may refuse it.
func (r *run) admitted(what string, err error) bool {
	r.logf("%s: %v", what, err)
	if diskFull(err) {
		r.tally["refused by the disk"]++
		return false
	}
	must(0, err)
	r.tally[what]++
	return true
}

// connectDevices brings more in wills than the disk's reserve holds, with those of the other seeds.
func (r *run) connectDevices() {
	for range 8 {
		will := filler(r.prefix+"/gone", pick(r, 100, 60_000, 60_000, 60_000))
		if c, err := testclient.ConnectMQTT(r.login(testclient.Login{}), &will); r.admitted("wills", err) {
			r.devices = append(r.devices, c)
		} else {
			c.Drop()
		}
	}
}

func (r *run) leaveSessions() {
	for range 4 {
		id := fmt.Sprint(r.prefix, "-", r.next(), strings.Repeat("i", 20_000))
		c, err := testclient.ConnectMQTT(r.login(testclient.Login{ID: id, Durable: true}), nil)
		if r.admitted("sessions", err) {
			r.sessions = append(r.sessions, id)
			r.admitted("filters", c.Subscribe(testclient.Source{From: r.prefix + "/quiet/+"}))
		}
		c.Close()
	}
}

func (r *run) plainMessage() *message {
	return &message{id: fmt.Sprint("m", r.next()), size: pick(r, 10, 2000, 20_000), priority: 4, began: time.Now()}
}

// publishWill has a device fail. Nobody confirms its will, so a full disk or queue may drop it.
func (r *run) publishWill() {
	p, m, l := pick(r, r.queues...), r.plainMessage(), r.login(testclient.Login{})
	c, err := testclient.ConnectMQTT(l, &testclient.Message{To: r.spell(testclient.MQTT, p.name), Body: m.body()})
	defer c.Drop()
	if r.admitted("wills", err) {
		p.add(&entry{message: m, optional: true})
		must(testclient.ConnectMQTT(l, nil)).Close() // taking the session over publishes it
	}
}

func (r *run) retain() {
	m := testclient.Message{To: "topic:///" + r.prefix + ".state", Body: r.plainMessage().body(), Retain: true}
	if r.admitted("retained", r.native.Send(m)) {
		r.retained = m.Body
	}
}

func (r *run) withLog(use func(context.Context, *host.RoomLog)) {
	ctx, cancel := context.WithTimeout(context.Background(), *patience)
	defer cancel()
	options := host.Options{Domain: "localhost", NoDirect: true, Token: r.node.token(r.prefix)}
	runtime := must(host.Connect(ctx, r.node.URL(), options))
	defer runtime.Close()
	room := must(runtime.Join(ctx, r.prefix+".room", host.JoinOptions{}))
	use(ctx, must(room.OpenLog(ctx, host.RoomLogOptions{Live: true})))
}

func (r *run) appendToLog() {
	r.withLog(func(ctx context.Context, log *host.RoomLog) {
		if body := r.plainMessage().body(); r.admitted("log entries", log.Append(ctx, body)) {
			r.entries = append(r.entries, body)
		}
	})
}

// post makes a new call, or repeats an earlier one, which must then add nothing.
func (r *run) post() {
	if len(r.posts) > 0 && r.chance(50) {
		must(0, r.call(pick(r, r.posts...)))
		r.tally["repeated keys"]++
		return
	}
	x := post{pick(r, r.queues...).name, r.plainMessage()}
	r.logf("%s is posted to %s", x.id, x.to)
	if r.confirm(x.to, r.mayRefuse(x.to, 1), r.call(x), x.message) {
		r.posts = append(r.posts, x)
	}
}

func (r *run) call(x post) error {
	url := fmt.Sprintf("%s/api/v1/queues/%s", r.node.HTTP(), x.to)
	request := must(http.NewRequest(http.MethodPost, url, strings.NewReader(x.body())))
	request.Header.Set("Authorization", "Bearer "+r.node.token(r.prefix))
	request.Header.Set("Idempotency-Key", x.id)
	request.Close = true
	response := must((&http.Client{Timeout: *patience}).Do(request))
	defer response.Body.Close()
	if body := must(io.ReadAll(response.Body)); response.StatusCode != http.StatusOK {
		return errors.New(string(body))
	}
	return nil
}

// publishToIdleSubscriber checks that a publisher's storage does not grow by what another user subscribes to.
func (r *run) publishToIdleSubscriber() {
	protocol := pick(r, testclient.Protocols...)
	l := testclient.Login{Manual: true, Receive: func(*testclient.Delivery) {}}
	topic := fmt.Sprint(r.prefix, ".news", r.next())
	from := "topic:///" + topic + "::mine"
	if l.Durable = r.chance(40); l.Durable {
		from = "topic:///" + topic
	}
	r.logf("%s subscribes to %s (durable %t), and does not read", protocol, from, l.Durable)
	var c testclient.Client
	var err error
	if protocol == testclient.MQTT { // its session may be refused
		c, err = testclient.ConnectMQTT(r.login(l), nil)
	} else {
		c = r.connect(protocol, l)
	}
	if !r.admitted("idle clients", err) ||
		!r.admitted("idle subscriptions", c.Subscribe(testclient.Source{From: from})) {
		c.Drop()
		return
	}
	c.Close()
	shop := r.connect(testclient.MQTT, testclient.Login{Token: r.node.token(r.prefix + "-shop")})
	defer shop.Close()
	for range 4 {
		if !r.admitted("published to idle subscribers", shop.Send(filler("topic:///"+topic, shopQuota/3))) {
			return // the node has ended the connection
		}
	}
}

func (r *run) dropDevices() {
	for _, c := range r.devices {
		c.Drop()
	}
	r.devices = nil
}

// checkStored reads back what was confirmed, and frees what is large.
func (r *run) checkStored() {
	r.dropDevices()
	for _, id := range r.sessions {
		r.connect(testclient.MQTT, testclient.Login{ID: id}).Close() // a clean start ends it
	}
	for _, x := range r.posts {
		must(0, r.call(x))
	}
	if r.retained != "" {
		got := make(chan string, 1)
		c := r.connect(testclient.MQTT, testclient.Login{Receive: func(d *testclient.Delivery) { got <- d.Body }})
		must(0, c.Subscribe(testclient.Source{From: r.prefix + "/state"}))
		if c.Close(); len(got) == 0 || <-got != r.retained {
			panic("the retained message is LOST")
		}
	}
	if len(r.entries) > 0 {
		r.withLog(r.checkLog)
	}
}

func (r *run) checkLog(ctx context.Context, log *host.RoomLog) {
	var entries []string
	for item, err := range log.Read(ctx, host.RoomLogReadOptions{NoFollow: true}) {
		if must(item, err).Type == host.LogEntry {
			entries = append(entries, item.Text())
		}
	}
	if !slices.Equal(entries, r.entries) {
		panic(fmt.Sprintf("LOST or changed: the log has %d entries of %d", len(entries), len(r.entries)))
	}
}
