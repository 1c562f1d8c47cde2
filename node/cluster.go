package node

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/node/internal/registry"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

// A Cluster lets several nodes serve one domain. Package server provides it (docs/cluster.md).
type Cluster interface {
	engine.Engine
	// Mesh returns the connection to the other nodes. The Node starts it.
	Mesh() *mesh.Mesh
	// Local returns a bus that publishes to this node's subscribers only.
	Local() engine.Bus
	// Observe calls its argument for all existing registry entries, and then for each change by any node, in order. A
	// nil argument means that the entry does not exist.
	Observe(func(before, after *engine.Entry))
	Close()
}

// joinCluster creates the parts that only a clustered node has.
func (n *Node) joinCluster() error {
	n.directory = newDirectory(n)
	n.forwarder = newForwarder(n)
	n.reconciler = registry.NewReconciler(n.registry)
	n.mesh.Handle(mesh.Recheck, n.rechecks.receive)
	n.mesh.Handle(mesh.RenewToken, n.receiveTokenRequest)
	n.mesh.Handle(mesh.Outdated, n.receiveOutdated)
	n.mesh.OnCutOff(n.sockets.closeRuntimes)
	if waker := n.config.Waker; waker != nil {
		n.mesh.Handle(mesh.Wake, func(_ *mesh.Peer, name []byte) {
			if waker.Serves(string(name)) {
				waker.Wake(string(name))
			}
		})
	}
	n.config.Cluster.Observe(n.reconciler.EntryChanged)
	if err := n.mesh.Start(); err != nil {
		return err
	}
	n.tasks.start(func() { n.reconciler.Run(n.tasks.done()) })
	n.tasks.startUntilStop(func(ctx context.Context) { n.heartbeats.run(ctx, n.mesh.Timeout()/2) })
	return nil
}

func (n *Node) clustered() bool { return n.mesh != nil }

// cutOff reports whether the node is in a cluster and cannot serve clients, as after a network partition.
func (n *Node) cutOff() bool { return n.clustered() && n.mesh.Ready() != nil }

// assigned reports whether this node is responsible for the registry's maintenance of an address.
func (n *Node) assigned(a address.Address) bool {
	return !n.clustered() || !n.cutOff() && n.mesh.Assignee(a.String()) == nil
}

// clockTrusted reports whether this node may expire names by its clock.
func (n *Node) clockTrusted() bool { return !n.clustered() || n.mesh.ClockTrusted() }

// registryTime returns the time by which names are dated and looked up. A node whose clock is wrong uses the others'
// time until it has sent its clients away.
func (n *Node) registryTime() time.Time {
	now := n.config.Clock.Now()
	if n.clustered() {
		return now.Add(-n.mesh.ClockError())
	}
	return now
}

// silence returns how long a client should wait for any message before it considers this node dead. It exceeds the mesh
// timeout, so the other nodes have reached the same conclusion by then.
func (n *Node) silence() time.Duration { return n.mesh.Timeout() * 5 / 4 }

// A forwarder carries frames, notices and JSON messages between runtimes on different nodes.
//
// The record of a frame or notice identifies its sender and receiver by their stamps (see attachmentID). The sender's
// announcement precedes the record in the same stream, so the receiving node already knows the sender and its user.
type forwarder struct{ node *Node }

// stampsSize is the size of the two big-endian stamps, sender first, that begin the record of a frame or notice.
const stampsSize = 16

func newForwarder(n *Node) forwarder {
	f := forwarder{n}
	n.mesh.Handle(mesh.Frame, f.receiveFrame)
	n.mesh.Handle(mesh.Notice, n.directory.receiveNotice)
	n.mesh.Handle(mesh.Message, f.receiveMessage)
	return f
}

// sendFrame queues a session frame for the receiver's node. It returns the reason for a NOTICE, or 0.
func (forwarder) sendFrame(from *client, to *attachment, f []byte) (reason byte) {
	var stamps [stampsSize]byte
	binary.BigEndian.PutUint64(stamps[:], from.stamp)
	binary.BigEndian.PutUint64(stamps[8:], to.Stamp)
	switch {
	case to.peer.Send(mesh.Frame, stamps[:], f):
		return 0
	case to.peer.Gone():
		return frame.NoticeNoRuntime
	}
	return frame.NoticeFull
}

// receiveFrame queues a frame from another node for a local client, or sends a notice back.
func (f forwarder) receiveFrame(peer *mesh.Peer, record []byte) {
	from, user, to := f.node.directory.frameEnds(peer, record)
	if from == nil {
		return
	}
	payload := record[stampsSize:]
	reason := byte(frame.NoticeNoRuntime)
	if to != nil {
		reason = noticeFor(to.out.frame(from, user, payload))
		if reason == 0 {
			return
		}
	}
	if isRefusal(reason) {
		f.node.counters.refusedFrames.Add(1)
	}
	peer.Send(mesh.Notice, record[8:stampsSize], record[:8], []byte{reason}, payload[:min(len(payload), frame.NoticeHead)])
}

// sendMessage queues a JSON message for a runtime's node, and reports whether it did. signaller is the sender if the
// message is a WebRTC signal, and zero otherwise.
func (f forwarder) sendMessage(signaller, runtime address.Address, to *attachment, message []byte) (bool, *refusal.Error) {
	if to.Connected {
		sent := to.peer.Send(mesh.Message, mesh.Field(signaller.String()), mesh.Field(runtime.String()), message)
		if sent {
			return true, nil
		}
	}
	if to.Connected && !to.peer.Gone() {
		return false, refusal.New(503, runtime.String()+": its node is not keeping up")
	}
	f.node.config.Drops.Add(drops.Offline, runtime.String(), 1)
	return false, nil
}

func (f forwarder) receiveMessage(_ *mesh.Peer, record []byte) {
	signaller, record := mesh.CutField(record)
	receiver, message := mesh.CutField(record)
	n := f.node
	runtime, _ := address.Parse(receiver)
	_, s, _ := n.routes.locate(runtime)
	if s == nil {
		n.config.Drops.Add(drops.Offline, receiver, 1)
		return
	}
	if signaller != "" {
		from, _ := address.Parse(signaller)
		n.routes.noteSignal(from, runtime)
	}
	s.Receive(message)
}
