package rooms

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
)

// These bound the memory. Beyond them a join is refused, and its member repeats it with the proof.
const (
	maxUnusedProofs = 4096
	maxHeldJoins    = 1024
	maxHeldBytes    = 4 << 10 // of one join
	proofTimeout    = time.Second
)

// A proofTable matches the proof of an address with the join that was sent behind it. Either can arrive first, because
// the two have different senders.
type proofTable struct {
	mu     sync.Mutex
	unused map[string]bool
	held   map[string]*heldJoin // by member ID
}

type heldJoin struct {
	message *host.Message
	address string
	timer   *time.Timer
}

func (t *proofTable) add(proof string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.unused == nil || len(t.unused) >= maxUnusedProofs {
		t.unused = map[string]bool{}
	}
	t.unused[proof] = true
}

// use removes a proof, and reports whether it was there.
func (t *proofTable) use(proof string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	found := t.unused[proof]
	delete(t.unused, proof)
	return found
}

// hold keeps a join until the proof of its address comes, or refuses it.
func (t *proofTable) hold(m *host.Message, address string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.held) >= maxHeldJoins || len(m.Bytes()) > maxHeldBytes {
		refuse(m, errNoProof)
		return
	}
	if t.held == nil {
		t.held = map[string]*heldJoin{}
	}
	t.held[m.From] = &heldJoin{m, address, time.AfterFunc(proofTimeout, func() { t.refuseHeld(m.From) })}
}

// release returns the join of the member that waits for the proof of this address, or nil.
func (t *proofTable) release(id, address string) *host.Message {
	t.mu.Lock()
	defer t.mu.Unlock()
	join := t.held[id]
	if join == nil || join.address != address {
		return nil
	}
	join.timer.Stop()
	delete(t.held, id)
	return join.message
}

// refuseHeld refuses the member's join, if one is held.
func (t *proofTable) refuseHeld(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if join := t.held[id]; join != nil {
		join.timer.Stop()
		delete(t.held, id)
		refuse(join.message, errNoProof)
	}
}
