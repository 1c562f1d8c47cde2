package tunnel

import (
	"context"
	"encoding/json"
	"net"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
)

// A request opens a stream.
type request struct {
	Protocol string `json:"protocol"`
	Remote   string `json:"remote"` // the client's address
	Framed   bool   `json:"framed"` // a WebSocket, whose message boundaries must be kept
}

// Listen calls serve, in a new goroutine, for each connection that is forwarded to the subject. The end of ctx ends all
// links.
func Listen(
	ctx context.Context, nc *natsconn.Conn, subject string, timeout time.Duration,
	serve func(protocol string, c net.Conn),
) error {
	accept := func(s *stream, payload []byte) {
		var r request
		if json.Unmarshal(payload, &r) != nil {
			s.close()
			return
		}
		go serve(r.Protocol, newConn(s, r))
	}
	var links sync.Map // by the peer's subject
	subscription, err := subscribe(nc.NATS, subject, func(m *nats.Msg) {
		switch known, ok := links.Load(m.Reply); {
		case ok:
			known.(*Link).receive(m)
		case m.Reply != "" && numbered(m.Data, 0):
			l := newLink(ctx, nc, subject, m.Reply, timeout)
			l.accept = accept
			links.Store(l.peer, l)
			context.AfterFunc(l.ctx, func() { links.Delete(l.peer) })
			l.receive(m)
		case len(m.Data) > 0:
			_ = m.Respond(nil) // the sender's link has ended here; if this reply is lost, the next ping gets another
		}
	})
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = subscription.Unsubscribe() })
	return nil
}
