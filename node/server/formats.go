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

// A formatReader is a node's answer to the query for the journal formats that it can read. Nodes older than 0.4.0 do
// not answer. compat(0.4.0)
type formatReader struct {
	id      uint64 // the node's mesh ID
	format  int    // the highest format that the node reads
	release string // empty if the node runs 0.4.0
}

// parseReader parses an answer. Fields that the answer lacks stay zero.
func parseReader(answer *nats.Msg) (f formatReader) {
	_, _ = fmt.Sscanf(string(answer.Data), formatAnswer, &f.id, &f.format, &f.release)
	return f
}

// formats keeps the journal of a cluster readable for all nodes in service. The format is raised only when they can all
// read the new one, and a node that cannot read the stored format stays out of service
// (docs/internals/data-format.md#formats-in-a-cluster).
type formats struct {
	conn   *natsconn.Conn
	mesh   *mesh.Mesh
	stored *storedFormat
	// embedded is true in a cluster of embedded NATS servers, where the number of nodes is known. An absent member
	// could run an old release, and could not own the queues again if the format were raised without it.
	embedded bool
}

// announceFormat answers the other nodes' format queries until conn closes.
func announceFormat(conn *natsconn.Conn, m *mesh.Mesh, stored *storedFormat, embedded bool) (*formats, error) {
	answer := fmt.Appendf(nil, formatAnswer, m.ID(), journal.Format, web.Version())
	_, err := conn.NATS.Subscribe(conn.Subject(formatSubject), func(question *nats.Msg) {
		_ = question.Respond(answer) // the owner asks again
	})
	return &formats{conn, m, stored, embedded}, err
}

// allRead returns an error unless all nodes can read offloaded logs. f is nil on a single node.
func (f *formats) allRead(ctx context.Context) error {
	if f == nil {
		return nil
	}
	format := int(journal.OffloadedLog.Format())
	if err := f.mesh.Ready(); err != nil {
		return err
	}
	peers := f.mesh.Peers()
	if f.embedded && len(peers)+1 < clusterSize {
		return fmt.Errorf("a member is away, and may not read journal format %d", format)
	}
	return f.peersRead(ctx, peers, format)
}

// gate returns a function that checks whether the other nodes can read entries of a kind, or nil if no check is
// needed. Unlike allRead, the check ignores absent members.
func (f *formats) gate(kind journal.Kind) func(context.Context) error {
	format := int(kind.Format())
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
		if f := parseReader(m); f.format >= format {
			delete(silent, f.id)
		}
	}
	return nil
}

func (f *formats) ask(answers *nats.Subscription) error {
	return f.conn.NATS.PublishRequest(f.conn.Subject(formatSubject), answers.Subject, nil)
}
