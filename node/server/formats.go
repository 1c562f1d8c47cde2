package server

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/web"
)

const (
	formatSubject = "journal-format"
	formatAnswer  = "%x %d %s" // the fields of a reader
	formatWait    = 2 * time.Second
)

// A reader is a node's answer to the question which formats it reads. Nodes before 0.4.0 do not answer.
type reader struct {
	id      uint64 // in the mesh
	format  int    // the highest
	release string // empty from 0.4.0
}

// parseReader leaves the fields that an answer lacks at zero.
func parseReader(answer *nats.Msg) (r reader) {
	_, _ = fmt.Sscanf(string(answer.Data), formatAnswer, &r.id, &r.format, &r.release)
	return r
}

// formats keeps the journal of a cluster readable for all nodes in service: the format rises only when they all read
// it, and a node that does not read it stays out (docs/internals/data-format.md#formats-in-a-cluster).
type formats struct {
	conn   *natsconn.Conn
	mesh   *mesh.Mesh
	stored *storedFormat
	// embedded says that the number of nodes is known. One that is away could be old, and would then never again be
	// able to own the queues.
	embedded bool
}

// announceFormat answers the other nodes until the connection closes.
func announceFormat(conn *natsconn.Conn, m *mesh.Mesh, stored *storedFormat, embedded bool) (*formats, error) {
	answer := fmt.Appendf(nil, formatAnswer, m.ID(), journal.Format, web.Version())
	_, err := conn.NATS.Subscribe(conn.Subject(formatSubject), func(question *nats.Msg) {
		_ = question.Respond(answer) // the owner asks again
	})
	return &formats{conn, m, stored, embedded}, err
}

// allRead returns an error unless all nodes read this version's format. f is nil on a single node.
func (f *formats) allRead(ctx context.Context) error {
	if f == nil {
		return nil
	}
	if err := f.mesh.Ready(); err != nil {
		return err
	}
	peers := f.mesh.Peers()
	if f.embedded && len(peers)+1 < clusterSize {
		return fmt.Errorf("a member is away, and may not read journal format %d", journal.Format)
	}
	return f.peersRead(ctx, peers, journal.Format)
}

// eventsGate returns the check that the other nodes read stored events, or nil if none is needed. Events do not wait
// for a member that is away.
func (f *formats) eventsGate() func(context.Context) error {
	format := int(journal.Event.Format())
	if f == nil || f.stored.get() >= format {
		return nil
	}
	return func(ctx context.Context) error { return f.peersRead(ctx, f.mesh.Peers(), format) }
}

func (f *formats) peersRead(ctx context.Context, peers []*mesh.Peer, format int) error {
	silent := map[uint64]bool{}
	for _, peer := range peers {
		silent[peer.ID()] = true
	}
	answers, err := f.conn.NATS.SubscribeSync(f.conn.NATS.NewInbox())
	if err != nil {
		return err
	}
	defer answers.Unsubscribe()
	if err := f.ask(answers); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, formatWait)
	defer cancel()
	for len(silent) > 0 {
		m, err := answers.NextMsgWithContext(ctx)
		if err != nil {
			return fmt.Errorf("%d of the other nodes do not read journal format %d; upgrade them", len(silent), format)
		}
		if r := parseReader(m); r.format >= format {
			delete(silent, r.id)
		}
	}
	return nil
}

func (f *formats) ask(answers *nats.Subscription) error {
	return f.conn.NATS.PublishRequest(f.conn.Subject(formatSubject), answers.Subject, nil)
}
