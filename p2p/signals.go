package p2p

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// Limits on what peers may send and make the endpoint buffer.
const (
	maxValue      = 64 << 10 // bytes in the value of one signal
	maxListed     = 1024     // addresses in a list signal
	maxCandidates = 64       // candidates kept for one attempt
	maxWaiting    = 64       // attempts with a buffered offer or candidates
)

// component is the part of a runtime's address that sends and receives signals.
const component = "p2p"

// Incoming is a received signal with a valid signature.
type Incoming struct {
	Peer      address.Address
	Kind      string // refuse, offer, answer, candidate, restart, reoffer, reanswer, extra, bye, list
	Attempt   uint64
	Addresses []address.Address // set if Kind is list
}

// ForMachine reports whether the signal must be passed to the core as a signal event. The endpoint handles answers,
// candidates and the descriptions of ICE restarts itself, and a list has its own event.
func (i Incoming) ForMachine() bool {
	return slices.Contains([]string{"refuse", "offer", "bye", "restart"}, i.Kind)
}

type signalBody struct {
	Method    string `json:"method"`
	Kind      string `json:"kind"`
	Attempt   uint32 `json:"attempt"`
	Value     string `json:"value,omitempty"`
	Key       string `json:"key"`
	Signature string `json:"signature"`
}

// IsSignal reports whether m is addressed to this runtime's signalling component. Every such message should go to
// Receive, whatever its content.
func (e *Endpoint) IsSignal(m message.Envelope) bool {
	return m.To == e.options.Runtime.Join(component).String()
}

// Receive verifies a signal and passes it to the stub of its attempt. An offer or candidate without a stub is buffered.
// A signal that is invalid or unusable returns an error and has no effect. The User and Info of an offer or answer
// become those of the connection's frames.
func (e *Endpoint) Receive(m message.Envelope) (Incoming, error) {
	if m.Type == message.Response {
		return Incoming{}, fmt.Errorf("p2p: %s could not be reached by a signal", m.From)
	}
	from, err := address.Parse(m.From)
	if err != nil {
		return Incoming{}, err
	}
	peer := from.Entity()
	if !peer.IsRuntime() || peer.Join(component) != from || peer == e.options.Runtime {
		return Incoming{}, fmt.Errorf("p2p: a signal from %s, which is not the %s component of another runtime", from, component)
	}
	var body signalBody
	if err := json.Unmarshal(m.Body, &body); err != nil {
		return Incoming{}, fmt.Errorf("p2p: a signal from %s: %w", peer, err)
	}
	if body.Method != "signal" || len(body.Value) > maxValue {
		return Incoming{}, fmt.Errorf("p2p: a signal from %s is malformed or too long", peer)
	}
	signed := identity.Signal{From: peer, To: e.options.Runtime, Kind: body.Kind, Attempt: body.Attempt, Value: body.Value}
	if err := identity.VerifySignal(signed, body.Key, body.Signature); err != nil {
		return Incoming{}, fmt.Errorf("p2p: a signal from %s: %w", peer, err)
	}
	in := Incoming{Peer: peer, Kind: body.Kind, Attempt: uint64(body.Attempt)}
	return in, e.use(&in, body.Value, newSender(m.User, m.Info))
}

// use does the endpoint's part of handling a verified signal. For a list, it fills in.Addresses.
func (e *Endpoint) use(in *Incoming, value string, from sender) error {
	id := attemptOf{in.Peer, in.Attempt}
	switch in.Kind {
	case "bye", "restart":
		return nil
	case "list":
		list, err := readList(value)
		in.Addresses = list
		return err
	case "offer", "answer", "candidate", "reoffer", "reanswer", "extra", "refuse":
	default:
		return fmt.Errorf("p2p: a signal of unknown kind %q", in.Kind)
	}
	e.mu.Lock()
	s := e.stubs[id]
	if s == nil && (in.Kind == "offer" || in.Kind == "candidate") && !e.closed {
		e.waiting.put(id, in.Kind, value, from)
	}
	e.mu.Unlock()
	switch {
	case s != nil && in.Kind == "offer": // the answer was lost; the core decides whether to repeat it
		s.observer.received(in.Kind, value)
	case in.Kind == "extra": // it may follow the end of its attempt
		if s != nil {
			s.do(func() error {
				s.extras.signalled(value)
				return nil
			})
		}
	case s != nil:
		if in.Kind == "answer" {
			s.sender.CompareAndSwap(nil, &from)
		}
		s.signalled(in.Kind, value)
	case in.Kind != "offer" && in.Kind != "candidate" && in.Kind != "refuse":
		return fmt.Errorf("p2p: signal %q for an unknown connection", in.Kind)
	}
	return nil
}

func readList(value string) ([]address.Address, error) {
	var texts []string
	if err := json.Unmarshal([]byte(value), &texts); err != nil {
		return nil, fmt.Errorf("p2p: invalid address list: %w", err)
	}
	if len(texts) > maxListed {
		return nil, fmt.Errorf("p2p: the address list has %d entries; the limit is %d", len(texts), maxListed)
	}
	var list []address.Address
	for _, t := range texts {
		a, err := address.Parse(t)
		if err != nil {
			return nil, fmt.Errorf("p2p: invalid address list: %w", err)
		}
		list = append(list, a)
	}
	return list, nil
}

// Signal sends a signed signal to peer. addresses is used only if kind is "list", and is truncated to 1024 entries.
func (e *Endpoint) Signal(peer address.Address, kind string, attempt uint64, addresses []address.Address) error {
	value := ""
	if kind == "list" {
		texts := make([]string, 0, len(addresses))
		for _, a := range addresses[:min(len(addresses), maxListed)] {
			texts = append(texts, a.String())
		}
		list, err := json.Marshal(texts)
		if err != nil {
			return err
		}
		value = string(list)
	}
	return e.send(attemptOf{peer, attempt}, kind, value)
}

func (e *Endpoint) send(to attemptOf, kind, value string) error {
	if to.attempt > math.MaxUint32 {
		return fmt.Errorf("p2p: attempt %d has more than 32 bits", to.attempt)
	}
	signed := identity.Signal{From: e.options.Runtime, To: to.peer, Kind: kind, Attempt: uint32(to.attempt), Value: value}
	key, signature, err := e.options.Key.SignSignal(signed)
	if err != nil {
		return err
	}
	body, err := json.Marshal(signalBody{Method: "signal", Kind: kind, Attempt: signed.Attempt, Value: value, Key: key, Signature: signature})
	if err != nil {
		return err
	}
	e.mu.Lock()
	e.lastID++
	id := e.lastID
	e.mu.Unlock()
	return e.options.Send(to.peer, message.Envelope{
		ID: id, Type: message.Execute, From: signed.From.Join(component).String(), To: to.peer.Join(component).String(), Body: body,
	})
}

// waitingRoom buffers the offers and candidates of attempts that have no stub yet. The core may never answer such an
// attempt, so the oldest is evicted at maxWaiting.
type waitingRoom struct {
	attempts map[attemptOf]*early
	order    []attemptOf
}

// early holds the signals that arrived for an attempt before its stub was created.
type early struct {
	offer      string
	sender     sender // of the offer
	candidates []string
}

func (w *waitingRoom) put(id attemptOf, kind, value string, from sender) {
	a := w.attempts[id]
	if a == nil {
		if w.attempts == nil {
			w.attempts = map[attemptOf]*early{}
		}
		if len(w.order) == maxWaiting {
			delete(w.attempts, w.order[0])
			w.order = slices.Delete(w.order, 0, 1)
		}
		a = &early{}
		w.attempts[id] = a
		w.order = append(w.order, id)
	}
	switch {
	case kind == "offer":
		a.offer = value
		a.sender = from
	case len(a.candidates) < maxCandidates:
		a.candidates = append(a.candidates, value)
	}
}

func (w *waitingRoom) take(id attemptOf) early {
	a := w.attempts[id]
	if a == nil {
		return early{}
	}
	delete(w.attempts, id)
	w.order = slices.DeleteFunc(w.order, func(o attemptOf) bool { return o == id })
	return *a
}

// drop forgets all attempts of a peer.
func (w *waitingRoom) drop(peer address.Address) {
	for id := range w.attempts {
		if id.peer == peer {
			w.take(id)
		}
	}
}
