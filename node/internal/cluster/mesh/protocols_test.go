package mesh

import (
	"testing"
	"testing/synctest"
	"time"
)

// withoutProtocol makes a node look like one of a release before the protocol number, which checks no other.
func withoutProtocol(n *testNode) {
	n.protocols.table.Set(protocolRow, "")
	n.Handle(tablesSent, func(from *Peer, _ []byte) { from.synced.Store(true) })
}

func TestANodeDoesNotStartBesideAnOldMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w network
		w.start(t, timeout, withoutProtocol)
		w.start(t, timeout, func(n *testNode) { n.startError = ErrOldMember })
	})
}

func TestRunningNodesKeepAnOldMemberOutAndForgetIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w network
		a, b := w.start(t, timeout), w.start(t, timeout)
		old := w.start(t, timeout, withoutProtocol)
		time.Sleep(settled)
		a.expect(t, "nodes=2 ready=true sheds=0")
		b.expect(t, "nodes=2 ready=true sheds=0")
		if len(old.Peers()) > 0 {
			t.Errorf("the old node has %d peers", len(old.Peers()))
		}
		old.Close()
		w.start(t, timeout)
		time.Sleep(2 * timeout)
		a.expect(t, "nodes=3 ready=true sheds=0")
		a.mu.Lock()
		defer a.mu.Unlock()
		if len(a.protocols.refused) > 0 {
			t.Errorf("it still refuses %v", a.protocols.refused)
		}
	})
}
