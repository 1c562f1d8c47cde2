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

	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

const (
	maxPayload = 8 << 20
	// unlimitedStore replaces JetStream's default limit, which is a share of the space that was free at the start. The
	// disk's actual free space is the better limit.
	unlimitedStore = 1 << 60
)

// Embedded describes a NATS server inside this process. It syncs every write.
type Embedded struct {
	Dir     string
	Name    string   // unique in the cluster, and the same after a restart
	Cluster *Cluster // nil for a single server, which opens no port
	// RewriteInterval is how often files that are mostly deleted are written again; default: two minutes.
	RewriteInterval time.Duration
	MaxStore        int64        // bytes; default: what the disk holds
	Logger          *slog.Logger // nil: no log
	// FreeBytes measures the disk. If it is nil, a member keeps no damaged copy while it fetches a new one.
	FreeBytes func() int64

	version string // replaces that of nats-server in tests
}

// A Server is a running embedded server.
type Server struct {
	options  *server.Options
	running  atomic.Pointer[server.Server]
	log      *serverLog
	stop     context.CancelFunc
	recovery sync.WaitGroup
	replaced atomic.Bool
	files    *FileCheck

	restarting sync.Mutex // also guards the following
	barred     []string   // the streams for which the running server cannot be elected
	closed     bool
}

// Start returns when the server has read its files. A cluster may not have a leader yet: see Retry.
func (e Embedded) Start() (*Server, error) {
	files := e.newFileCheck()
	if err := files.checkAndRepair(); err != nil {
		return nil, err
	}
	return e.start(files)
}

// StartMember is Start for a member that has passed Admit. If its files have lost data, it waits for the other members.
func (e Embedded) StartMember(ctx context.Context) (*Server, error) {
	files := e.newFileCheck()
	if err := e.prepareCopy(ctx, files); err != nil {
		return nil, err
	}
	return e.start(files)
}

func (e Embedded) logger() *slog.Logger { return cmp.Or(e.Logger, slog.New(slog.DiscardHandler)) }

func (e Embedded) newFileCheck() *FileCheck {
	folder := natsfiles.Folder(e.Dir)
	files := &FileCheck{folder: folder, member: e.Cluster != nil, freeBytes: e.FreeBytes, logger: e.logger()}
	files.damaged = make(chan struct{}, 1)
	files.guard.Folder = folder
	version := cmp.Or(e.version, server.VERSION)
	files.disabled = !natsfiles.KnowsVersion(version)
	if files.disabled {
		files.logger.Warn("the files of this nats-server release are not checked for damage; build with the release in "+
			"hyroute's go.mod", "version", version)
	}
	if files.freeBytes == nil {
		files.freeBytes = func() int64 { return 0 }
	}
	return files
}

// start starts the server on files that are safe to open.
func (e Embedded) start(files *FileCheck) (*Server, error) {
	s, err := e.newServer()
	if err != nil {
		return nil, err
	}
	s.files = files
	files.restart = s.restart
	files.following = func(stream string) bool { return s.localReplicas()[stream].following }
	if err := s.startWhole(); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.recovery.Go(func() { s.restartAfterFailures(ctx) })
	s.recovery.Go(func() { files.run(ctx) })
	if files.member {
		s.recovery.Go(func() { s.leadNothingWhileDamaged(ctx) })
	}
	return s, nil
}

func (e Embedded) newServer() (*Server, error) {
	s := &Server{log: &serverLog{logger: e.logger(), member: e.Cluster != nil}}
	s.log.wrongKeys.Interval = reportInterval
	s.log.sameNames.Interval = reportInterval
	s.options = &server.Options{
		ServerName: e.Name, DontListen: true, NoSigs: true, Authorization: rand.Text(),
		AuthTimeout: time.Minute.Seconds(),
		MaxPayload:  maxPayload, WriteDeadline: time.Minute,
		JetStream: true, StoreDir: e.Dir, SyncAlways: true, DisableJetStreamBanner: true,
		JetStreamMaxStore: cmp.Or(e.MaxStore, unlimitedStore), SyncInterval: e.RewriteInterval,
	}
	if e.Cluster == nil {
		return s, nil
	}
	return s, e.Cluster.configure(s.options)
}

func (s *Server) start() error {
	if err := s.storeUnsynced(); err != nil {
		return err
	}
	s.barred = nil
	if s.files != nil { // the temporary server of withProbe has none
		s.barred = s.files.incompleteStreams()
	}
	options, err := s.optionsBarring(s.barred)
	if err != nil {
		return err
	}
	next, err := server.NewServer(options)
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
	s.restarting.Lock()
	defer s.restarting.Unlock()
	s.closed = true
	s.shutdown()
}

// Files returns the check of the server's files.
func (s *Server) Files() *FileCheck { return s.files }

func (s *Server) peerID() string { return peerID(s.options.ServerName) }

func (s *Server) shutdown() {
	running := s.running.Load()
	running.Shutdown()
	running.WaitForShutdown()
}
