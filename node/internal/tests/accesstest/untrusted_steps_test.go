package accesstest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/Azure/go-amqp"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

// queueParameters has those of names.md that change a queue.
var queueParameters = []string{
	"ring-size=1", "last-value=true", "last-value-key=key", "max-consumers=1", "exclusive=true",
	"purge-on-no-consumers=true",
}

// A naming is a name that the untrusted client uses, and the verdict on that use.
type naming struct {
	text    string
	verdict verdict
}

// naming spells a place for a use, sometimes with parameters.
func (r *untrustedRun) naming(protocol, use string, t target) naming {
	n := naming{r.spell(protocol, t, false), refused}
	if r.may(use, t) {
		n.verdict = accepted // each guide that allows a use also allows the creation
	}
	switch chance := r.IntN(100); {
	case chance < 20:
		return naming{r.uri(t) + "?" + pick(r.generator, queueParameters...), refused}
	case chance < 25:
		n.text = r.uri(t) + "?consumer-priority=1"
	}
	return n
}

// replyAddress returns a name for answers, or none.
func (r *untrustedRun) replyAddress(protocol string) naming {
	switch n := r.IntN(100); {
	case n < 25:
		return naming{"", accepted}
	case n < 35:
		return naming{must(r.native(r.eve).Ask(fields{"do": "temporary", "at": "anycast"}, "")).At, accepted}
	case n < 55: // its type depends on who reads it
		return naming{r.dotted(r.place(queue, topic).name), either}
	case n < 65:
		return naming{r.prefix + ".news", either}
	}
	if protocol == testclient.HTTP { // a route gives its type to a short name, but not to an option
		protocol = testclient.Native
	}
	return r.naming(protocol, send, r.place(queue, topic))
}

func (r *untrustedRun) trySend() {
	protocol, t := pick(r.generator, append([]string{testclient.HTTP}, testclient.Protocols...)...), r.place(queue, topic)
	to, replyTo := r.naming(protocol, send, t), r.replyAddress(protocol)
	m := sending(to.text, untrustedText, t.kind == topic && r.chance(30))
	m.ReplyTo, m.Priority, m.TTL, m.Group = replyTo.text, new(1+r.IntN(9)), time.Hour, pick(r.generator, "", "group")
	m.Headers = map[string]string{"key": "k", pick(r.generator, "Reply-To", "reply-to "): r.uri(r.place(queue, topic))}
	r.logf("eve sends %+v by %s", m, protocol)
	var err error
	switch login := r.login(r.eve, nil); {
	case protocol == testclient.HTTP:
		err = testclient.Post(login, t.kind+"s", m)
	case protocol == testclient.Native:
		err = r.native(r.eve).Send(m)
	case protocol == testclient.MQTT && m.Indirect:
		var c *testclient.MQTTClient
		c, err = testclient.ConnectMQTT(login, &m)
		c.Fail()
	default:
		c := testclient.Connect(protocol, login)
		err = c.Send(m)
		c.Close()
	}
	r.see(err)
	if to.verdict == refused {
		r.expect(refused, err)
	} else {
		r.expect(replyTo.verdict, err)
	}
}

func (r *untrustedRun) tryConsume() {
	protocol, login := pick(r.generator, testclient.Protocols...), r.login(r.eve, nil)
	t := r.place(queue, topic)
	from := r.naming(protocol, consume, t)
	if r.chance(25) {
		from = naming{"topic:///" + pick(r.generator, "#", r.prefix+".#", "rooms.#", "$SYS.#"), either}
	}
	login.Durable = t.kind == topic && r.chance(30)
	login.Receive = func(d *testclient.Delivery) { r.see(d.Body, d.Headers) }
	r.logf("eve consumes %s by %s (durable: %t)", from.text, protocol, login.Durable)
	var c testclient.Client
	if protocol == testclient.Native {
		c = r.native(r.eve).Another(login)
	} else {
		c = testclient.Connect(protocol, login)
	}
	err := c.Subscribe(source{From: from.text, Selector: pick(r.generator, "", "", "key IS NULL")})
	r.see(err)
	if r.expect(from.verdict, err) {
		r.clients = append(r.clients, c)
	} else {
		c.Drop()
	}
}

// tryRequest makes the requests of the queue protocol that trySend and tryConsume do not.
func (r *untrustedRun) tryRequest() {
	do := pick(r.generator, "browse", "peek", "purge", "requeue", "list", "subscriptions", "send", "send")
	request := fields{"do": do, "at": r.naming(testclient.Native, browse, r.place(queue, topic)).text}
	switch do {
	case "requeue":
		request["to"] = r.uri(r.place(queue))
	case "send": // as a peer node does, with a message that an AMQP consumer gets as it is
		inner := amqp.NewMessage([]byte(untrustedText))
		inner.Properties = &amqp.MessageProperties{ReplyTo: new(r.uri(r.place(queue, topic)))}
		request["do"], request["transit"] = "send2", fields{"amqp": must(inner.MarshalBinary())}
	}
	r.logf("eve asks %v", request)
	answer, err := r.native(r.eve).Ask(request, untrustedText)
	r.see(err)
	for _, m := range answer.Messages {
		r.see(m.Body, m.Headers)
	}
}

// A membership is the untrusted client's.
type membership struct {
	room *host.Room
	log  *host.RoomLog
}

// join returns nil if the node refuses.
func (r *untrustedRun) join(t target) *membership {
	if m := r.joined[t.key()]; m != nil {
		return m
	}
	ctx, want := context.Background(), refused
	if r.may(consume, t) {
		want = accepted
	}
	room, err := r.page.Join(ctx, r.dotted(t.name), host.JoinOptions{State: untrustedText})
	if !r.expect(want, err) {
		return nil
	}
	go func() {
		for event := range room.Events(ctx) {
			if m, ok := event.(*host.RoomMessage); ok {
				r.see(m.Text())
			}
		}
	}()
	options := host.RoomLogOptions{Live: !r.chance(50), NoTrim: r.chance(30)}
	r.joined[t.key()] = &membership{room, must(room.OpenLog(ctx, options))}
	return r.joined[t.key()]
}

func (r *untrustedRun) tryRoom() {
	ctx, t := context.Background(), r.place(inLog)
	do := pick(r.generator, "broadcast", "send", "remove", "append", "erase", "snapshot", "snapshot", "delete")
	r.logf("eve tries to %s in %v", do, t.name)
	m := r.join(t)
	if m == nil {
		return
	}
	var items []*host.RoomLogItem
	for item, err := range m.log.Read(ctx, host.RoomLogReadOptions{NoFollow: true}) {
		items = append(items, must(item, err))
		r.see(item.Text())
	}
	var err error
	switch item := pick(r.generator, items...); do {
	case "broadcast":
		err = m.room.Broadcast(ctx, untrustedText)
	case "send":
		err = m.room.Send(ctx, r.backend.room.Self().ID, untrustedText)
	case "remove":
		err = m.room.Remove(ctx, r.backend.room.Self().ID)
	case "append":
		err = m.log.Append(ctx, untrustedText)
	case "erase":
		_, err = m.log.Erase(ctx, item.ID)
	case "snapshot":
		_, err = m.log.Snapshot(ctx, item.Position, untrustedText)
		if isDocument(t) && r.may(send, t) {
			r.expect(accepted, err)
			r.tally["snapshot of a document"]++
		} else if err != nil {
			r.tally["snapshot refused"]++
		}
	case "delete":
		err = pick(r.generator, m.log.Delete, m.log.DeletePermanently)(ctx)
	}
	r.see(err)
}

// tryAppend appends without joining. The entry must then be in the log once, with its sender.
func (r *untrustedRun) tryAppend() {
	t, text := r.place(inLog), fmt.Sprintf("%s-%d.", untrustedText, r.Uint32())
	path := "logs/" + url.PathEscape(r.dotted(t.name))
	want := refused
	if r.may(appendOnly, t) && !isDocument(t) {
		want = accepted
	}
	r.logf("eve appends to %v", t.name)
	var err error
	if isDocument(t) {
		if err = r.page.Append(context.Background(), r.dotted(t.name), text); err == nil {
			panic("eve has appended to a document from outside")
		}
		return
	} else if r.chance(50) {
		err = r.page.Append(context.Background(), r.dotted(t.name), text)
	} else {
		status, answer := r.request(r.login(r.eve, nil).Token, "POST "+path, text, "Content-Type", "text/plain")
		if stored := status == http.StatusOK; stored != (want == accepted) {
			panic(fmt.Sprintf("eve's append got %d %s", status, answer))
		} else if !stored {
			return
		}
		if !r.may(consume, t) && strings.TrimSpace(answer) != "{}" {
			panic("eve has learned of a log that she may not read: " + answer)
		}
	}
	r.see(err)
	if !r.expect(want, err) {
		return
	}
	var page struct{ Items []struct{ User, Text string } }
	must(0, json.NewDecoder(strings.NewReader(r.asBackend("GET "+path, ""))).Decode(&page))
	copies := slices.DeleteFunc(page.Items, func(item struct{ User, Text string }) bool { return item.Text != text })
	if len(copies) != 1 || copies[0].User != r.eve.name {
		panic(fmt.Sprintf("the log has eve's entry as %v", copies))
	}
	if !r.may(consume, t) {
		r.tally["appended"]++
	}
}
