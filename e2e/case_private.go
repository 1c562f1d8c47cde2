//go:build linux

package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hyroute/hyroute/e2e/internal/intercept"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

func init() {
	ends := "chromium-firefox-webkit-workerd-native"
	standaloneCases = append(standaloneCases, standaloneCase{"private", ends, busy, privateFromTheNode})
}

const (
	partyDomain  = "private.test"
	phaseTimeout = 4 * time.Minute
)

var allWays = []string{"message", "request", "stream"}

// A phasePlan says what the parties and the test node do in a phase. Unless it is a control, the node must read
// nothing, and the parties must get exactly what was sent to them.
type phasePlan struct {
	name       string
	encryption string // with "require", the parties also pin all names
	tampering  intercept.Tampering
	play       func(context.Context, *phase) error
	readsAll   bool // a control: the node must see every mark
	deceives   bool // a control: a party must get something false
}

func privatePhases(short bool) []phasePlan {
	secret, frames := rand.Text(), 40
	if short {
		frames = 6
	}
	hostile := func(name string, t intercept.Tampering, play func(context.Context, *phase) error) phasePlan {
		return phasePlan{name: name, encryption: "require", tampering: t, play: play}
	}
	before := func(attacks ...func(*intercept.Node, intercept.Frame)) intercept.Tampering {
		return intercept.Tampering{Frames: frames, Before: func(n *intercept.Node, f intercept.Frame) {
			for _, attack := range attacks {
				attack(n, f)
			}
		}}
	}
	plans := []phasePlan{
		{name: "controlRead", encryption: "off", play: sendEverything(""), readsAll: true},
		{name: "default", play: sendEverything(secret)},
		// The room service is a peer, so relay encryption would hide from the recorder what the node can read.
		{name: "secretAlone", encryption: "off", play: shareInRooms(secret)},
		hostile("tamper", before(intercept.Alter, intercept.Forge, intercept.Reflect, intercept.Replay), sendInAllWays),
		hostile("replayAfterRestart", intercept.Tampering{}, replayAfterRestart),
		hostile("withholdPrekeys", intercept.Tampering{Rewrite: intercept.WithholdPrekeys}, failToSend),
		hostile("swapOwner", intercept.Tampering{}, meetImpostor),
	}
	// It is cut off, so its events could reach a later phase.
	last := phasePlan{
		name: "controlForge", encryption: "off", tampering: before(intercept.Forge), play: sendMessages, deceives: true,
	}
	if short {
		return append(plans, last)
	}
	return append(plans,
		hostile("alter", before(intercept.Alter), sendEverything(secret)),
		hostile("forge", before(intercept.Forge), sendEverything(secret)),
		hostile("reflect", before(intercept.Reflect), sendEverything(secret)),
		hostile("replay", before(intercept.Replay), sendEverything(secret)),
		hostile("substitutePrekeys", intercept.Tampering{Rewrite: intercept.SubstitutePrekeys}, failToSend),
		hostile("denyPrekeys", intercept.Tampering{Rewrite: intercept.DenyPrekeys}, failToSend),
		hostile("claimPeerNeedsJSON", intercept.Tampering{Notice: 2}, failToSend),
		hostile("claimPeerNeedsPlaintext", intercept.Tampering{Notice: 6}, failToSend),
		last,
	)
}

// privateFromTheNode has five kinds of runtime talk through a node that records, and then through ones that tamper.
func privateFromTheNode(ctx context.Context, t *trial) (err error) {
	t.node.arguments = []string{"--domain", partyDomain}
	if err := t.node.start(ctx); err != nil {
		return err
	}
	starting, stop := context.WithTimeout(ctx, 2*phaseTimeout)
	defer stop()
	// On a busy machine, Firefox does not start in time beside the others.
	parties, err := t.startParties(starting, fox, chrome, webkit, edge, program)
	defer func() {
		for _, p := range parties {
			if p.end != nil {
				if log := p.end.log(); log != "" && err != nil {
					t.note("%s logged:\n%s", p.name, log[max(0, len(log)-800):])
				}
				err = errors.Join(err, p.end.close())
			}
		}
	}()
	if err != nil {
		return err
	}
	for _, plan := range privatePhases(t.settings.short) {
		if failure := t.runPhase(ctx, parties, plan); failure != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", plan.name, failure))
		}
	}
	return err
}

func (t *trial) runPhase(ctx context.Context, parties []*party, plan phasePlan) (err error) {
	began := time.Now()
	ctx, stop := context.WithTimeout(ctx, 2*phaseTimeout)
	defer stop()
	ph := &phase{parties: parties, encryption: plan.encryption, streamSize: 200_000, expected: map[*party][]string{}}
	if t.settings.short {
		ph.streamSize = 20_000
	}
	if plan.encryption == "require" {
		ph.pins = map[string]string{impostorName: newParty(impostorName).key.ID()}
		for _, p := range parties {
			ph.pins[p.name] = p.key.ID()
		}
	}
	if ph.node, err = intercept.Start(ctx, lan.NodeIP, t.url(), plan.tampering); err != nil {
		return err
	}
	for _, p := range parties {
		p.told.forget(eventReceived)
	}
	playing, stopPlaying := context.WithTimeout(ctx, phaseTimeout)
	defer stopPlaying()
	if err = ph.connect(playing); err == nil {
		err = plan.play(playing, ph)
	}
	if err = errors.Join(err, ph.disconnect(ctx)); err == nil {
		err = ph.run(ctx) // nothing has come since
	}
	read := ph.read()
	t.seen[plan.name] = map[string]any{
		"marks": len(ph.marks), "read": len(read), "bytes": len(ph.node.Recording()),
		"ms": time.Since(began).Milliseconds(),
	}
	switch {
	case plan.deceives && errors.Is(err, errFalseDelivery):
		return nil
	case plan.deceives:
		return errors.Join(err, errors.New("the attack does not even work without encryption"))
	case plan.readsAll && len(read) < len(ph.marks):
		unread := slices.DeleteFunc(ph.marks, func(mark string) bool { return slices.Contains(read, mark) })
		return errors.Join(err, fmt.Errorf("the recorder missed %q", unread))
	case !plan.readsAll && len(read) > 0:
		return errors.Join(err, fmt.Errorf("the node read %q", read))
	}
	return err
}

func sendMessages(ctx context.Context, ph *phase) error { return ph.exchange(ctx, "message") }

func sendInAllWays(ctx context.Context, ph *phase) error { return ph.exchange(ctx, allWays...) }

func sendEverything(secret string) func(context.Context, *phase) error {
	return func(ctx context.Context, ph *phase) error {
		if err := sendInAllWays(ctx, ph); err != nil {
			return err
		}
		return shareInRooms(secret)(ctx, ph)
	}
}

// shareInRooms uses a room in which the node makes the copies, one in which the members do, and a Yjs document.
func shareInRooms(secret string) func(context.Context, *phase) error {
	return func(ctx context.Context, ph *phase) error {
		for _, directLimit := range []int{0, 16} {
			if err := ph.meet(ctx, order{Room: rand.Text(), Secret: secret, DirectLimit: directLimit}); err != nil {
				return err
			}
		}
		return ph.edit(ctx, order{Room: rand.Text(), Secret: secret})
	}
}

// replayAfterRestart plays a whole conversation back to new runs with the same keys, whose sessions cannot know it.
// The node also sends plain JSON in the name of each party.
func replayAfterRestart(ctx context.Context, ph *phase) error {
	if err := errors.Join(sendMessages(ctx, ph), ph.disconnect(ctx), ph.connect(ctx)); err != nil {
		return err
	}
	for _, f := range ph.node.Frames() {
		ph.node.Deliver(f)
	}
	for _, to := range ph.parties {
		for _, from := range others(ph.parties, to) {
			const message = `{"id":7,"type":"create","from":%q,"to":%q,"body":{"value":"forged"}}`
			ph.node.DeliverJSON(to.runtime(), fmt.Appendf(nil, message, from.address(), to.address()))
		}
	}
	return sendMessages(ctx, ph) // these arrive after the false ones
}

// failToSend requires each send to be refused.
func failToSend(ctx context.Context, ph *phase) error {
	var calls []call
	for i, from := range ph.parties {
		for _, way := range allWays {
			c := ph.send(from, way, ph.parties[(i+1)%len(ph.parties)])
			c.failure = "not-encrypted"
			calls = append(calls, c)
		}
	}
	return ph.run(ctx, calls...)
}

const impostorName = "bank"

// meetImpostor has the node give a name to a runtime with another key than all parties have pinned for it.
func meetImpostor(ctx context.Context, ph *phase) error {
	impostor := newParty(impostorName)
	if _, err := impostor.do(ctx, "start", impostor.startOrder(ph.node.URL)); err != nil {
		return err
	}
	defer impostor.do(ctx, "stop", order{})
	var calls []call
	for _, p := range ph.parties {
		for _, way := range allWays {
			c := ph.send(p, way, impostor)
			c.failure = "pin-mismatch"
			calls = append(calls, c)
		}
		c := ph.send(impostor, "message", p)
		c.failure = "not-bound"
		calls = append(calls, c)
	}
	return errors.Join(ph.run(ctx, calls...), ph.await(ctx, impostor))
}
