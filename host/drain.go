package host

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/message"
)

const (
	drainWorkTime = 20 * time.Second
	// drainAdmitTime is how long new work may be taken, which leaves it the rest of drainWorkTime.
	drainAdmitTime = 10 * time.Second
	// A call is stalled after one to two times drainStallTime. That is random, so that one of two runtimes yields first.
	drainStallTime = time.Second
	// drainResponseTime is for a response that follows its listener. It is shorter, because some never come.
	drainResponseTime = 10 * time.Second
	// drainReplyTime is shorter still, because a client may have vanished unnoticed, and all others wait meanwhile.
	drainReplyTime     = 5 * time.Second
	drainNodeTime      = 5 * time.Second
	drainCheckInterval = 10 * time.Millisecond
	// drainLingerTime is longer than a round trip on a slow link, after which no peer sends to the old owner any more.
	drainLingerTime = 2 * time.Second
)

// Drain is Close for a deploy. Running listeners, jobs and streams get 20 s to finish, and all other work goes to the
// next run. See docs/addresses.md. With Options.Store, the runtime keeps its names and its messages.
func (r *Runtime) Drain() error {
	var endpoints []*Endpoint
	r.onLoop(func(l *loop) {
		endpoints = slices.DeleteFunc(l.endpoints.all(), func(e *Endpoint) bool { return e.internal })
	})
	began := time.Now()
	r.finishWork(listenerWork{r, endpoints, began}, r.layers.queues, r.streams)
	r.awaitOnLoop(drainReplyTime-time.Since(began), repliesSettled)
	if r.options.Store == "" {
		// Peers accept messages from a name only while it is this runtime's, so the last ones go first.
		r.layers.close() // Close returns its error
		r.awaitOnLoop(layer.Grace, func(l *loop) bool { return l.outbox.waiting == 0 })
		r.handOverNames(slices.DeleteFunc(endpoints, (*Endpoint).isNameless))
	}
	return r.Close()
}

// finishWork stops taking work, and waits a limited time for what is running. A stalled call may be waiting for a
// runtime that drains too, and that waits for this one, so work is taken again meanwhile.
func (r *Runtime) finishWork(kinds ...layer.Work) {
	patience := drainStallTime + rand.N(drainStallTime)
	firstSeen := map[any]time.Time{}
	hasStalled := func(kind layer.Work) (stalled bool) {
		for _, call := range kind.Calls() {
			firstSeen[call] = cmp.Or(firstSeen[call], time.Now())
			stalled = stalled || time.Since(firstSeen[call]) > patience
		}
		return stalled
	}
	busy := func() bool { return slices.ContainsFunc(kinds, layer.Work.Busy) }
	for began := time.Now(); ; {
		mayAdmit := time.Since(began) < drainAdmitTime && busy()
		stalled := make([]bool, len(kinds))
		for i, kind := range kinds {
			stalled[i] = mayAdmit && hasStalled(kind)
		}
		admits := slices.Contains(stalled, true)
		for i, kind := range kinds {
			kind.Admit(admits, stalled[i])
		}
		if !admits && (!busy() || time.Since(began) > drainWorkTime) {
			return
		}
		select {
		case <-time.After(drainCheckInterval):
		case <-r.done:
			return
		}
	}
}

// listenerWork is the layer.Work of the listeners of some endpoints.
type listenerWork struct {
	runtime   *Runtime
	endpoints []*Endpoint
	began     time.Time
}

func (w listenerWork) Busy() bool {
	return slices.ContainsFunc(w.endpoints, func(e *Endpoint) bool {
		e.mailbox.mu.Lock()
		defer e.mailbox.mu.Unlock()
		return e.mailbox.busy > 0 || e.mailbox.open.any() && time.Since(w.began) < drainResponseTime
	})
}

func (w listenerWork) Calls() []any {
	var calls []any
	ran := w.runtime.onLoop(func(l *loop) {
		for _, p := range l.outbox.unsettled() {
			from := l.endpoints.get(p.event.From)
			if from == nil || from.internal || l.endpoints.get(p.event.To) != nil {
				continue
			}
			if p.request != 0 || !isResponse(p.content) {
				calls = append(calls, p.event.Msg)
			}
		}
	})
	if !ran {
		return nil
	}
	return calls
}

// isResponse reports whether an encoded message is a reply or a control packet. Neither waits for a listener.
func isResponse(content []byte) bool {
	c, err := message.ReadContent(content)
	return err == nil && c.Response
}

func (w listenerWork) Admit(stalled, _ bool) {
	for _, e := range w.endpoints {
		e.mailbox.withhold(!stalled)
	}
}

// finishListeners gives the listener calls whose senders wait for them a moment to return, and fails the senders of
// those that do not. A listener that closes its own runtime has handled its message.
func (r *Runtime) finishListeners() {
	if r.options.Store != "" {
		return // the next run gets their messages again
	}
	var own *Message
	if _, handling, sure := r.workers.caller(); sure {
		own = handling
		own.Taken()
	}
	unfinished := func(l *loop) (messages []*Message) {
		for _, e := range l.endpoints.all() {
			for _, m := range e.mailbox.running() {
				if m != own && !e.internal && !e.acknowledgesFirst(m) {
					e.mailbox.withhold(true)
					messages = append(messages, m)
				}
			}
		}
		return messages
	}
	r.awaitOnLoop(layer.Grace, func(l *loop) bool { return len(unfinished(l)) == 0 })
	r.onLoop(func(l *loop) {
		for _, m := range unfinished(l) {
			answered := m.acknowledged.Swap(true)
			if !answered && m.generation == l.generation {
				l.tell(&engine.DeliveryRefused{Delivery: m.delivery.Delivery, Reason: string(ListenerFailed)})
			}
		}
	})
}

// handOverNames gives up the names of these endpoints, and stays to turn away the messages that are still on their way.
func (r *Runtime) handOverNames(endpoints []*Endpoint) {
	if !r.links.get(r.Domain()).open {
		return // the node frees the names by itself
	}
	from, err := r.registerInternal(r.URL()+"/hyroute.drain", nil)
	if err != nil {
		return // the runtime has closed, or drains already
	}
	ask := func(kind string, body map[string]any) *Sent {
		return r.PostRequest(Draft{From: from.Address(), To: "global://registry", Type: kind, Value: body})
	}
	// Unlike a deletion, this update makes the node tell the runtime's peers.
	disconnected := map[string]string{"status": "disconnected"}
	updates := map[string]*Sent{}
	for _, e := range endpoints {
		if name := e.at().Entity().String(); updates[name] == nil {
			updates[name] = ask("update", map[string]any{"resource": name, "value": disconnected})
		}
	}
	r.onLoop(func(l *loop) {
		l.endpoints.beginHandover()
		for _, e := range endpoints {
			unregisterInput{e}.apply(l)
		}
	})
	awaitNode(slices.Collect(maps.Values(updates))...)
	select {
	case <-time.After(drainLingerTime):
	case <-r.done:
	}
	// The answer comes behind what the node has passed on, however late the node or the link is.
	awaitNode(ask("read", map[string]any{"resource": r.URL()}))
}

// awaitNode waits a limited time for the node's answers, whatever they are.
func awaitNode(requests ...*Sent) {
	ctx, cancel := context.WithTimeout(context.Background(), drainNodeTime)
	defer cancel()
	for _, request := range requests {
		request.Response(ctx)
	}
}

// onLoop runs do on the loop and waits for it. It reports false if the runtime has closed instead.
func (r *Runtime) onLoop(do func(*loop)) bool {
	ran := make(chan struct{})
	r.inbox.put(task(func(l *loop) {
		do(l)
		close(ran)
	}))
	select {
	case <-ran:
		return true
	case <-r.done:
		return false
	}
}

// awaitOnLoop waits until a condition holds, the limit has passed, or the runtime has closed.
func (r *Runtime) awaitOnLoop(limit time.Duration, condition func(*loop) bool) {
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(drainCheckInterval) {
		holds := false
		running := r.onLoop(func(l *loop) { holds = condition(l) })
		if holds || !running {
			return
		}
	}
}

// isNameless reports whether the endpoint has no entry in the registry, and so no next owner.
func (e *Endpoint) isNameless() bool { return e.at().Class() != address.Entity }

// repliesSettled reports whether no reply is on its way to a peer that may still be connected.
func repliesSettled(l *loop) bool {
	for _, p := range l.outbox.posted.all() {
		if p.reply && !p.settled && !l.stalls.isOffline(p.replyPeer) {
			return false
		}
	}
	return true
}
