package amqp

import (
	"cmp"
	"log/slog"
	"net"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// Subprotocols are the WebSocket subprotocols of AMQP.
var Subprotocols = []string{"amqp"}

// Server serves AMQP clients. Budget and Drops may be nil; the other exported fields must be set.
type Server struct {
	Broker   broker.Broker
	Resolver *destinations.Resolver
	Auth     *auth.Authenticator
	Budget   *budget.Budget
	Drops    *drops.Counter
	Logger   *slog.Logger

	containers containers
	notStored  journal.Warning
}

// Serve serves one client until the connection ends, and closes it.
func (s *Server) Serve(conn net.Conn) {
	defer conn.Close()
	if j := s.Broker.Local().Journal(); j != nil {
		synced := newSyncedConn(conn, j, s.Budget)
		defer synced.flush()
		conn = synced
	}
	if err := newConnection(s, conn).serve(); err != nil {
		s.Logger.Debug("AMQP connection ended", "remote", conn.RemoteAddr().String(), "error", err)
	}
}

func (s *Server) messageSize() int { return cmp.Or(s.Resolver.Limits().MessageSize, 16<<20) }

func (s *Server) transactionSize() int { return cmp.Or(s.Resolver.Limits().TransactionSize, 64<<20) }

// warnNotStored logs once that a client asked for persistence on a node without a journal. The request is not refused,
// because JMS asks for persistence by default.
func (s *Server) warnNotStored(request string) {
	s.notStored.IfMissing(s.Broker.Local().Journal(), s.Logger, request)
}
