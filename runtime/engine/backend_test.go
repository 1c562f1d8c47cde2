package engine

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

// backend is a core with clients, each a core too, behind a node without delay. Handle n stands for runtime n-1.
type backend struct {
	t        *testing.T
	now      Instant
	runtimes []*runtimeHost // the backend comes first
	byURL    map[address.Address]*runtimeHost
	owners   map[address.Address]address.Address // the registry
	messages uint64
	pending  []func()

	stepped  func(effects []Effect)  // called after each Step of the backend
	withhold func(answer Event) bool // may keep an answer of the node or a listener from the backend
}

type runtimeHost struct {
	core   *Engine
	url    address.Address
	name   address.Address // an endpoint that needs the registry
	number uint64
	named  map[uint64]address.Address
	wake   Instant
	left   bool
	slow   bool // connected, but its frames are lost
	busy   bool // its listeners finish nothing
	taken  int

	unfinished []Event // what a busy runtime has yet to report
}

func newBackend(t *testing.T, c Config) *backend {
	b := &backend{
		t: t, now: 1, byURL: map[address.Address]*runtimeHost{}, owners: map[address.Address]address.Address{},
		stepped: func([]Effect) {}, withhold: func(Event) bool { return false },
	}
	b.connect(c)
	return b
}

func (b *backend) host() *runtimeHost { return b.runtimes[0] }

func (b *backend) connect(c Config) *runtimeHost {
	number := len(b.runtimes)
	h := &runtimeHost{
		url:    address.MustParse(fmt.Sprintf("runtime://d/%032x", number)),
		name:   address.MustParse(fmt.Sprintf("hyperty://d/name-%d", number)),
		number: uint64(number), named: map[uint64]address.Address{},
	}
	c.Runtime, c.Wall, c.Seed = h.url, 1_700_000_000_000, h.number
	var err error
	if h.core, _, err = New(c); err != nil {
		b.t.Fatal(err)
	}
	b.runtimes = append(b.runtimes, h)
	b.byURL[h.url] = h
	b.tell(h, &StubChanged{Stub: 1, Status: StatusLive}, &EndpointRegistered{Address: h.name},
		&NoticeReceived{Stub: 1, Handle: frame.MaxGrantedHandle, Reason: frame.NoticeHandles})
	return h
}

func (b *backend) addClient() *runtimeHost { return b.connect(Config{Quiet: true}) }

func (b *backend) message(from *runtimeHost, to address.Address) *MessagePosted {
	b.messages++
	return &MessagePosted{Msg: b.messages, From: from.name, To: to, Size: 200}
}

// request sends a message from a client to the backend, and one back.
func (b *backend) request(client *runtimeHost) {
	b.tell(client, b.message(client, b.host().name))
	b.tell(b.host(), b.message(b.host(), client.name))
}

// leave disconnects a client, and has the node report that.
func (b *backend) leave(client *runtimeHost) {
	client.left = true
	for handle, url := range b.host().named {
		if url == client.url {
			b.tell(b.host(), &NoticeReceived{Stub: 1, Handle: handle, Reason: frame.NoticeNoRuntime})
			return
		}
	}
}

// tell makes a Step, and all that follow from it at the same time.
func (b *backend) tell(h *runtimeHost, events ...Event) {
	b.step(h, events...)
	for len(b.pending) > 0 {
		next := b.pending[0]
		b.pending = b.pending[1:]
		next()
	}
}

// pass runs the timers of the next ms.
func (b *backend) pass(ms Instant) {
	for end := b.now + ms; b.now < end; {
		next := end
		for _, h := range b.runtimes {
			if h.wake != 0 && !h.left {
				next = min(next, h.wake)
			}
		}
		b.now = max(next, b.now+1)
		for _, h := range b.runtimes {
			if h.wake != 0 && h.wake <= b.now && !h.left {
				b.tell(h, &TimePassed{})
			}
		}
	}
}

func (b *backend) step(h *runtimeHost, events ...Event) {
	if h.wake <= b.now {
		h.wake = 0
	}
	effects := h.core.Step(b.now, events...)
	for _, effect := range effects {
		b.carryOut(h, effect)
	}
	if h == b.host() {
		b.stepped(effects)
	}
}

func (b *backend) later(h *runtimeHost, events ...Event) {
	b.pending = append(b.pending, func() { b.step(h, events...) })
}

func (b *backend) answer(h *runtimeHost, answer Event) {
	withheld := h == b.host() && b.withhold(answer)
	if !withheld {
		b.later(h, answer)
	}
}

func (b *backend) carryOut(h *runtimeHost, effect Effect) {
	switch f := effect.(type) {
	case *Wake:
		h.wake = f.At
	case *NameHandle:
		h.named[f.Handle] = f.Runtime
	case *Transmit:
		b.forward(h, f)
	case *Deliver:
		h.taken++
		if h.busy {
			h.unfinished = append(h.unfinished, &DeliveryTaken{Delivery: f.Delivery})
		} else {
			b.answer(h, &DeliveryTaken{Delivery: f.Delivery})
		}
	case *RegisterEndpoint:
		b.owners[f.Address] = h.url
		b.answer(h, &RegistryAnswered{Job: f.Job, Code: codeOK})
	case *RefreshEndpoint:
		b.answer(h, &RegistryAnswered{Job: f.Job, Code: codeOK})
	case *UnregisterEndpoint:
		b.answer(h, &RegistryAnswered{Job: f.Job, Code: codeOK})
	case *Subscribe:
		b.answer(h, &RegistryAnswered{Job: f.Job, Code: codeOK})
	case *Unsubscribe:
		b.answer(h, &RegistryAnswered{Job: f.Job, Code: codeOK})
	case *QueryRegistry:
		answer := &RegistryAnswered{Job: f.Job, Code: codeOK, Runtime: b.owners[f.Resource], Sessions: true}
		if answer.Runtime.IsZero() {
			answer.Code = codeNotFound
		}
		b.answer(h, answer)
	}
}

func (b *backend) forward(from *runtimeHost, f *Transmit) {
	to := b.byURL[from.named[f.Handle]]
	head := bytes.Clone(f.Head)
	switch {
	case f.Handle == 0: // data channels carry nothing
	case to == nil || to.left:
		head = head[:min(len(head), frame.NoticeHead)]
		b.later(from, &NoticeReceived{Stub: f.Stub, Handle: f.Handle, Reason: frame.NoticeNoRuntime, Head: head})
	case !to.slow:
		size := f.Pad
		for _, part := range f.Parts {
			size += part.Length
		}
		handle := from.number + 1
		b.later(to, &HandleNamed{Stub: 1, Handle: handle, Runtime: from.url},
			&FrameReceived{Stub: 1, Handle: handle, Frame: 1, Head: head, Size: size})
	}
}
