package natsconn

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

const (
	maxPayload = 8 << 20
	// JetStream's default limit is a share of the space that was free at the start. The disk is the better judge.
	unlimitedStore = 1 << 60
)

// Embedded describes a NATS server inside this process. It syncs every write.
type Embedded struct {
	Dir     string
	Name    string   // unique in the cluster, and the same after a restart
	Cluster *Cluster // nil: alone, with no port
	// RewriteInterval is how often files that are mostly deleted are written again; default: two minutes.
	RewriteInterval time.Duration
	MaxStore        int64        // bytes; default: what the disk holds
	Logger          *slog.Logger // nil: no log
}

// A Server is a running embedded server.
type Server struct {
	options  *server.Options
	running  atomic.Pointer[server.Server]
	log      *serverLog
	stop     context.CancelFunc
	recovery sync.WaitGroup
	replaced atomic.Bool
}

// Start returns when the server has read its files. A cluster may not have a leader yet: see Retry.
func (e Embedded) Start() (*Server, error) {
	s, err := e.newServer()
	if err == nil {
		err = s.start()
	}
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.recovery.Go(func() { s.restartAfterFailures(ctx) })
	return s, nil
}

func (e Embedded) newServer() (*Server, error) {
	s := &Server{log: &serverLog{logger: cmp.Or(e.Logger, slog.New(slog.DiscardHandler))}}
	s.log.wrongKeys.Interval, s.log.sameNames.Interval = reportInterval, reportInterval
	s.options = &server.Options{
		ServerName: e.Name, DontListen: true, NoSigs: true, Authorization: rand.Text(), AuthTimeout: time.Minute.Seconds(),
		MaxPayload: maxPayload, WriteDeadline: time.Minute,
		JetStream: true, StoreDir: e.Dir, SyncAlways: true, DisableJetStreamBanner: true,
		JetStreamMaxStore: cmp.Or(e.MaxStore, unlimitedStore), SyncInterval: e.RewriteInterval,
	}
	if e.Cluster == nil {
		return s, nil
	}
	return s, e.Cluster.configure(s.options)
}

func (s *Server) start() error {
	next, err := server.NewServer(s.options.Clone())
	if err != nil {
		return err
	}
	next.SetLogger(s.log, false, false)
	next.Start()
	for !next.ReadyForConnections(50 * time.Millisecond) {
		if err := s.log.failure.Load(); err != nil {
			next.Shutdown()
			return *err
		}
	}
	s.running.Store(next)
	return nil
}

// Connect opens a connection in memory.
func (s *Server) Connect(domain string) (*Conn, error) {
	return s.connect(domain, nats.Token(s.options.Authorization))
}

func (s *Server) connect(domain string, login nats.Option) (*Conn, error) {
	return connect("", domain, s.log.logger, nats.InProcessServer(s), login, nats.Timeout(time.Minute))
}

// InProcessConn implements nats.InProcessConnProvider.
func (s *Server) InProcessConn() (net.Conn, error) { return s.running.Load().InProcessConn() }

// Close stops the server and closes its files. Further calls do nothing.
func (s *Server) Close() {
	s.stop()
	s.recovery.Wait()
	s.shutdown()
}

func (s *Server) shutdown() {
	running := s.running.Load()
	running.Shutdown()
	running.WaitForShutdown()
}
