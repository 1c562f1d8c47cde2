package mesh

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const timeout = 2 * time.Second

// network carries packets in virtual time.
type network struct {
	mu      sync.Mutex
	nodes   []*testNode
	packets int
	lossy   bool
	cut     map[[2]*testNode]bool // by sender and receiver
}

type testNode struct {
	startError error // what Start must return
	*Mesh
	table    *Table
	network  *network
	subjects map[string]func([]byte)
	inbox    chan func()
	records  chan []byte
	apart    atomic.Bool // it reaches only itself, and has no quorum
	offline  atomic.Bool // it reaches nothing
	blocked  atomic.Bool // Publish waits
	sheds    atomic.Int32
}

func (n *testNode) MaxPacket() int { return 64 << 10 }

func (n *testNode) Subscribe(subject string, handle func([]byte)) (func() error, error) {
	n.network.mu.Lock()
	defer n.network.mu.Unlock()
	n.subjects[subject] = handle
	return func() error { return nil }, nil
}

func (n *testNode) Publish(subject string, packet []byte) error {
	if n.blocked.Load() {
		<-n.ctx.Done()
	}
	w, packet := n.network, slices.Clone(packet)
	w.mu.Lock()
	defer w.mu.Unlock()
	copies := 1
	if w.lossy && len(packet) > headerSize {
		w.packets++
		copies = []int{1, 1, 2, 1, 0, 1, 1}[w.packets%7]
		w.lossy = w.packets < 200
	}
	for _, to := range w.nodes {
		handle := to.subjects[subject]
		if handle == nil || n.offline.Load() || to.offline.Load() || to != n && (n.apart.Load() || to.apart.Load()) {
			continue
		}
		if w.cut[[2]*testNode{n, to}] {
			continue
		}
		for range copies {
			to.inbox <- func() { handle(packet) }
		}
	}
	return nil
}

func (w *network) start(t *testing.T, timeout time.Duration, prepare ...func(*testNode)) *testNode {
	n := &testNode{
		network: w, subjects: map[string]func([]byte){}, inbox: make(chan func(), 1<<12), records: make(chan []byte, 1<<10),
	}
	n.Mesh = New(Config{Transport: n, Timeout: timeout, Logger: slog.New(slog.DiscardHandler), Confirm: func(context.Context) error {
		if n.apart.Load() || n.offline.Load() {
			return ErrCutOff
		}
		return nil
	}})
	n.table = n.Table(Runtimes, nil)
	n.Handle(Frame, func(_ *Peer, record []byte) { n.records <- slices.Clone(record) })
	n.OnCutOff(func() { n.sheds.Add(1) })
	for _, change := range prepare {
		change(n)
	}
	w.mu.Lock()
	w.nodes = append(w.nodes, n)
	w.mu.Unlock()
	go func() {
		for {
			select {
			case deliver := <-n.inbox:
				deliver()
			case <-n.ctx.Done():
				return
			}
		}
	}()
	if err := n.Start(); !errors.Is(err, n.startError) {
		t.Fatal("Start gave", err)
	}
	t.Cleanup(n.Close)
	return n
}

func threeNodes(t *testing.T, test func(t *testing.T, a, b, c *testNode)) {
	synctest.Test(t, func(t *testing.T) {
		var w network
		test(t, w.start(t, timeout), w.start(t, timeout), w.start(t, timeout))
	})
}

func (n *testNode) expect(t *testing.T, want string) {
	t.Helper()
	synctest.Wait()
	got := fmt.Sprintf("nodes=%d ready=%v sheds=%d", n.Stats().Nodes, n.Ready() == nil, n.sheds.Load())
	for _, row := range n.table.Rows("key") {
		got += " " + row.Value
	}
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRecordsSurviveLostAndRepeatedPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := network{lossy: true}
		a, b := w.start(t, time.Hour), w.start(t, time.Hour)
		random := rand.NewChaCha8([32]byte{})
		var sent [][]byte
		for i := range 200 {
			record := make([]byte, random.Uint64()%(1<<(i%19)))
			random.Read(record)
			sent = append(sent, record)
			a.Peers()[0].Send(Frame, record)
		}
		a.Sync()
		if len(b.records) != len(sent) || a.Stats().ResentBytes == 0 {
			t.Fatalf("%d records arrived; %+v", len(b.records), a.Stats())
		}
		for i, want := range sent {
			if !bytes.Equal(<-b.records, want) {
				t.Fatalf("record %d differs", i)
			}
		}
	})
}

func TestPartitionCutsOffOnlyTheMinority(t *testing.T) {
	threeNodes(t, func(t *testing.T, a, b, _ *testNode) {
		a.table.Set("key", "before")
		b.expect(t, "nodes=3 ready=true sheds=0 before")
		a.apart.Store(true)
		a.table.Set("key", "during")
		time.Sleep(timeout * 3 / 2)
		a.expect(t, "nodes=1 ready=false sheds=1")
		b.expect(t, "nodes=2 ready=true sheds=0")
		a.apart.Store(false)
		time.Sleep(timeout)
		a.expect(t, "nodes=3 ready=true sheds=1")
		b.expect(t, "nodes=3 ready=true sheds=0 during")
	})
}

func TestLastNodeServesWhileItReachesNATS(t *testing.T) {
	threeNodes(t, func(t *testing.T, a, b, c *testNode) {
		b.offline.Store(true)
		c.offline.Store(true)
		time.Sleep(2 * timeout)
		a.expect(t, "nodes=1 ready=true sheds=0")
		a.blocked.Store(true)
		time.Sleep(2 * timeout)
		a.expect(t, "nodes=1 ready=false sheds=1")
	})
}

func TestShutdownIsKnownAtOnce(t *testing.T) {
	threeNodes(t, func(t *testing.T, a, b, _ *testNode) {
		a.table.Set("key", "value")
		a.Close()
		b.expect(t, "nodes=2 ready=true sheds=0")
	})
}

func TestPausedNodeStartsAfresh(t *testing.T) {
	threeNodes(t, func(t *testing.T, a, b, _ *testNode) {
		b.table.Set("key", "value")
		synctest.Wait()
		a.quorum.lastTick.Store(new(time.Now().Add(-2 * timeout)))
		a.expect(t, "nodes=3 ready=false sheds=0 value")
		time.Sleep(timeout)
		a.expect(t, "nodes=3 ready=true sheds=1 value")
	})
}

func TestQueueToASilentPeerIsBounded(t *testing.T) {
	threeNodes(t, func(t *testing.T, a, _, _ *testNode) {
		a.apart.Store(true)
		peer, record := a.Peers()[0], make([]byte, 1<<20)
		for queued := 0; peer.Send(Frame, record); queued += len(record) {
			if queued > maxQueued {
				t.Fatalf("%d bytes are queued", queued)
			}
		}
		if a.Sync(); !peer.Gone() {
			t.Error("Sync returned early")
		}
	})
}

func TestEachKeyHasOneAssignee(t *testing.T) {
	threeNodes(t, func(t *testing.T, a, b, c *testNode) {
		chosen := map[*testNode]bool{}
		for key := range 200 {
			own := slices.DeleteFunc([]*testNode{a, b, c}, func(n *testNode) bool { return n.Assignee(fmt.Sprint(key)) != nil })
			if len(own) != 1 {
				t.Fatalf("key %d has %d assignees", key, len(own))
			}
			chosen[own[0]] = true
		}
		if len(chosen) != 3 {
			t.Errorf("only %d nodes got work", len(chosen))
		}
	})
}
