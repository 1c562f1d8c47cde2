//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/hyroute/hyroute/e2e/internal/intercept"
)

var errFalseDelivery = errors.New("got what nobody sent to it, or got it twice")

// A phase is one connection of all parties to a test node. It knows what each of them must receive.
type phase struct {
	parties    []*party
	node       *intercept.Node
	encryption string
	pins       map[string]string
	streamSize int

	lock     sync.Mutex
	expected map[*party][]string
	marks    []string // one for each text
}

// mark returns a new text of about so many bytes. All of it repeats the mark, so that any part gives it away.
func (ph *phase) mark(what string, from *party, size int) string {
	ph.lock.Lock()
	defer ph.lock.Unlock()
	mark := fmt.Sprintf("MARKED %s %s %d;", what, from.name, len(ph.marks))
	ph.marks = append(ph.marks, mark)
	return strings.Repeat(mark, size/len(mark)+1)
}

// derive returns the text that a party makes of another by replacing a word.
func (ph *phase) derive(text, word, replacement string) string {
	ph.lock.Lock()
	defer ph.lock.Unlock()
	text = strings.ReplaceAll(text, word, replacement)
	ph.marks = append(ph.marks, text[:strings.Index(text, ";")+1])
	return text
}

func (ph *phase) expect(receivers []*party, parts ...string) {
	ph.lock.Lock()
	defer ph.lock.Unlock()
	for _, p := range receivers {
		ph.expected[p] = append(ph.expected[p], strings.Join(parts, " "))
	}
}

func others(parties []*party, p *party) []*party {
	return slices.DeleteFunc(slices.Clone(parties), func(other *party) bool { return other == p })
}

// A call is an order for a party, with the error code that it must give, if any.
type call struct {
	party   *party
	method  string
	order   order
	failure string
}

func (c call) run(ctx context.Context) error {
	failure, err := c.party.do(ctx, c.method, c.order)
	if err == nil && failure != c.failure {
		err = fmt.Errorf("the %s to %s gave %q, want %q", c.order.Way, c.order.To, failure, c.failure)
	}
	if err != nil {
		return fmt.Errorf("%s: %s: %w", c.party.name, c.method, err)
	}
	return nil
}

// run makes calls at once, and waits until they have returned and all parties have what is expected.
func (ph *phase) run(ctx context.Context, calls ...call) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var all sync.WaitGroup
	start := func(task func() error) {
		all.Go(func() {
			if err := task(); err != nil {
				fail(err)
			}
		})
	}
	for _, c := range calls {
		start(func() error { return c.run(ctx) })
	}
	for _, p := range ph.parties {
		start(func() error { return ph.await(ctx, p) })
	}
	all.Wait()
	return context.Cause(ctx)
}

// await waits until a party has all that is expected. It fails as soon as that has anything else.
func (ph *phase) await(ctx context.Context, p *party) (err error) {
	missing := map[string]bool{}
	for _, text := range ph.expected[p] {
		missing[text] = true
	}
	known, seen := len(p.told.of(eventReceived)), 0
	if len(missing) == 0 && known == 0 {
		return nil
	}
	_, ended := p.told.wait(ctx, eventReceived, func(e event) bool {
		if seen++; !missing[e.Text] {
			err = fmt.Errorf("%s %w: %.120q", p.name, errFalseDelivery, e.Text)
		}
		delete(missing, e.Text)
		return err != nil || len(missing) == 0 && seen >= known
	})
	if ended != nil {
		return fmt.Errorf("%s lacks %.100q: %w", p.name, slices.Collect(maps.Keys(missing)), ended)
	}
	return err
}

func (ph *phase) connect(ctx context.Context) error {
	var calls []call
	for _, p := range ph.parties {
		o := p.startOrder(ph.node.URL)
		o.Encryption, o.Pins = ph.encryption, ph.pins
		calls = append(calls, call{party: p, method: "start", order: o})
	}
	return ph.run(ctx, calls...)
}

func (ph *phase) disconnect(ctx context.Context) error {
	return eachParty(ph.parties, func(p *party) error { return call{party: p, method: "stop"}.run(ctx) })
}

// exchange sends from each party to each other one, in each of these ways.
func (ph *phase) exchange(ctx context.Context, ways ...string) error {
	var calls []call
	protected := protection(ph.encryption != "off")
	for _, from := range ph.parties {
		for _, to := range others(ph.parties, from) {
			for _, way := range ways {
				c := ph.send(from, way, to)
				text, receiver := c.order.Text, []*party{to}
				if calls = append(calls, c); way == "stream" {
					ph.expect(receiver, from.address(), text[:streamName], text)
					continue
				}
				if ph.expect(receiver, from.address(), protected, text); way == "request" {
					ph.expect([]*party{from}, to.address(), protected, ph.derive(text, "request", "reply"))
				}
			}
		}
	}
	return ph.run(ctx, calls...)
}

func (ph *phase) send(from *party, way string, to *party) call {
	size := 600
	if way == "stream" {
		size = ph.streamSize
	}
	return call{party: from, method: "send", order: order{Way: way, To: to.address(), Text: ph.mark(way, from, size)}}
}

// meet has all parties join a room, broadcast, add to its log, and leave one after another with a last message.
func (ph *phase) meet(ctx context.Context, room order) error {
	tell := func(p *party, method, what string, receivers []*party) call {
		room.Text = ph.mark(what, p, 200)
		ph.expect(receivers, p.address(), room.Text)
		return call{party: p, method: method, order: room}
	}
	for _, step := range [][2]string{{"join", "state"}, {"broadcast", "broadcast"}} {
		var calls []call
		for _, p := range ph.parties {
			if calls = append(calls, tell(p, step[0], step[1], others(ph.parties, p))); step[0] == "broadcast" {
				calls = append(calls, tell(p, "store", "entry", nil))
			}
		}
		if err := ph.run(ctx, calls...); err != nil {
			return err
		}
	}
	for staying := ph.parties; len(staying) > 1; staying = staying[1:] {
		if err := ph.run(ctx, tell(staying[0], "leave", "parting", staying[1:])); err != nil {
			return err
		}
	}
	return nil
}

// edit has the parties in JavaScript share a Yjs document and their awareness.
func (ph *phase) edit(ctx context.Context, room order) error {
	editors := slices.DeleteFunc(slices.Clone(ph.parties), func(p *party) bool { return p.end == nil })
	var calls []call
	for _, p := range editors {
		room.Text = ph.mark("yjs", p, 200)
		ph.expect(others(editors, p), room.Text)
		ph.expect(others(editors, p), ph.derive(room.Text, "yjs", "awareness"))
		calls = append(calls, call{party: p, method: "edit", order: room})
	}
	return ph.run(ctx, calls...)
}

// read returns the marks that the node has seen, as they are or in base64.
func (ph *phase) read() (seen []string) {
	recording := ph.node.Recording()
	shows := func(text string) bool {
		found := bytes.Contains(recording, []byte(text))
		for start := range 3 {
			whole := text[start : len(text)-(len(text)-start)%3]
			found = found || bytes.Contains(recording, base64.RawURLEncoding.AppendEncode(nil, []byte(whole)))
		}
		return found
	}
	if !shows("MARKED ") {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(ph.marks), func(mark string) bool { return !shows(mark) })
}
