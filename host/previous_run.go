package host

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hyroute/hyroute/host/internal/replay"
	"github.com/hyroute/hyroute/host/internal/store"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/machine"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/wire"
)

// idReserve is added to the last stored ID on restore. The previous run may have assigned IDs after it stored its last
// step, but fewer than this.
const idReserve = 1 << 20

// previousRun is the stored state of a runtime's previous run: a snapshot and the journal after it. A nil *previousRun
// means that there was no previous run.
type previousRun struct {
	*saved
	steps []savedStep
	torn  int64 // bytes of an incomplete last record, which were discarded
	lost  int64 // bytes at the end that had been stored, but are missing or damaged
}

// keyFile is the name of the runtime's key file in the store's directory.
const keyFile = "key.pem"

// openStore opens Options.Store and reads the previous run's state. It fills in Key and Domain from the store if they
// are not set. Without a store, all results are nil.
func (o *Options) openStore() (*persistence, *previousRun, error) {
	if o.Store == "" {
		return nil, nil, nil
	}
	s, state, err := store.Open(o.Store, o.SyncStore)
	if err != nil {
		return nil, nil, cannotOpen(o.Store, err)
	}
	previous, err := readPreviousRun(state)
	if err != nil {
		s.Close()
		return nil, nil, cannotRestore(o.Store, err)
	}
	if err := o.adoptIdentity(previous); err != nil {
		s.Close()
		return nil, nil, &Error{Code: NotStored, Err: fmt.Errorf("%s: %w", o.Store, err)}
	}
	return newPersistence(s), previous, nil
}

func readPreviousRun(state store.State) (*previousRun, error) {
	if state.Base == nil {
		return nil, nil
	}
	base, err := readSaved(state.Base)
	if err != nil {
		return nil, err
	}
	previous := &previousRun{saved: base, torn: state.Torn, lost: state.Lost}
	for _, b := range state.Records {
		s, err := readStep(b, previous.version)
		if err != nil {
			return nil, err
		}
		previous.steps = append(previous.steps, s)
		previous.numbers = s.numbers
	}
	return previous, nil
}

// adoptIdentity fills in the key and the domain from the store. Only a store without state gets a new key.
func (o *Options) adoptIdentity(previous *previousRun) (err error) {
	path := filepath.Join(o.Store, keyFile)
	if previous == nil {
		if o.Key == nil {
			o.Key, err = identity.LoadOrNew(path)
		}
		return err
	}
	if o.Key == nil {
		if o.Key, err = identity.Load(path); err != nil {
			return fmt.Errorf("the store needs the key of %s: %w", previous.runtime, err)
		}
	}
	if previous.runtime.ID() != o.Key.ID() {
		return fmt.Errorf("the store belongs to %s, which has another key: use that key, or another directory",
			previous.runtime)
	}
	if o.Domain == "" {
		o.Domain = previous.runtime.Domain()
	}
	return nil
}

func (previous *previousRun) journal() replay.Journal {
	j := replay.Journal{Snapshot: previous.core, Unchecked: previous.version == 1}
	for _, s := range previous.steps {
		j.Steps = append(j.Steps, replay.Step{Frame: s.frame, Checksum: s.checksum})
	}
	return j
}

// restoreCore creates a core from a snapshot.
func (o *Options) restoreCore(snapshot []byte) (machine.Machine, error) {
	if o.Module != nil {
		return machine.RestoreModule(o.Module, snapshot, machine.Options{CacheDir: o.ModuleCache})
	}
	return machine.RestoreLinked(snapshot)
}

// restore applies the journal to the outbox. The previous run carried out the effects of every step except,
// possibly, the last, so the outcomes of that step are reported again.
func (o *outbox) restore(previous *previousRun, effectsByStep [][]byte) error {
	for _, p := range previous.posted {
		o.addRestored(p)
		if p.settled {
			o.done(p)
		}
	}
	var d wire.Decoder
	o.runtime.restored = restoredOf(o.unsettled(), o.runtime.layers)
	for i, step := range previous.steps {
		_, events, err := step.events(&d)
		if err == nil {
			err = o.replayEvents(&step, events)
		}
		if err != nil {
			return err
		}
		last := i == len(previous.steps)-1
		if last {
			o.runtime.restored = restoredOf(o.unsettled(), o.runtime.layers)
		}
		effects, err := d.Effects(effectsByStep[i])
		if err != nil {
			return fmt.Errorf("journal step %d: %w", i+1, err)
		}
		for _, e := range effects {
			o.replayEffect(e, last)
		}
	}
	return nil
}

// replayEvents replays the events of a stored step on the outbox: it adds the posted messages and settles the answered
// requests.
func (o *outbox) replayEvents(s *savedStep, events []engine.Event) error {
	contents := s.contents
	for _, e := range events {
		switch e := e.(type) {
		case *engine.MessagePosted:
			if len(contents) == 0 {
				return errors.New("a journal record lacks the content of a message")
			}
			p := &posted{event: *e, content: contents[0]}
			contents = contents[1:]
			p.request = requestOf(p.content)
			o.addRestored(p)
		case *engine.AnswerReceived:
			if p := o.posted.get(e.Msg); p != nil && !p.settled && !e.More {
				o.done(p)
			}
		}
	}
	return nil
}

// replayEffect replays an effect of the previous run on the outbox, without sending anything. last says whether the
// effect belongs to the journal's last step.
func (o *outbox) replayEffect(effect engine.Effect, last bool) {
	switch e := effect.(type) {
	case *engine.Settle:
		o.settle(e)
	case *engine.GiveUpAnswer:
		o.failUnanswered(e.Msg)
	case *engine.Release:
		o.release(e.Msg)
	case *engine.Transmit:
		for _, part := range e.Parts {
			o.markSent(part.Msg, Relay)
		}
	case *engine.Forward:
		envelope, ok := o.plain(e.Msg, o.runtime.newID)
		if p := o.posted.get(e.Msg); ok && last && p != nil {
			p.fault = &Error{
				Code: Closed, To: envelope.To, Maybe: true,
				Err: errors.New("the process ended while sending the message as plain JSON"),
			}
		}
	case *engine.SessionReset, *engine.Gap:
		if last { // the previous run may have ended before it told its watchers
			o.loop.record(e)
		}
	}
}
