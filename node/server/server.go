package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/cluster"
	"github.com/hyroute/hyroute/node/internal/workers"
	"github.com/hyroute/hyroute/node/turn"
)

const drainTimeout = 3 * time.Second

// A Server is a running node. Its methods are safe for concurrent use.
type Server struct {
	config    Config
	settings  atomic.Pointer[settings]
	services  Services // without Broker and Resolver, which belong to the queues
	key       *identity.Key
	storage   *storage        // nil if the queues are kept in memory
	member    *cluster.Member // nil on a single node
	node      *node.Node
	owner     *ownership
	workers   *workers.Dialer
	pipe      *pipeListener
	registry  *prometheus.Registry
	observer  *observer
	handler   http.Handler
	listeners listeners
	http      []*http.Server

	stop      context.CancelFunc
	group     sync.WaitGroup
	draining  atomic.Bool
	failure   atomic.Pointer[error] // the error with which an HTTP listener failed
	reloading sync.Mutex
	closing   sync.Once
}

func (s *Server) tlsConfig() *tls.Config {
	if s.settings.Load().certificate == nil {
		return nil
	}
	return &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		return &s.settings.Load().certificate.get().TLS, nil
	}}
}

func (s *Server) serveHTTP(l net.Listener, handler http.Handler, limit int, await awaitLogin) {
	server := newHTTPServer(refuseSurplusRequests(s.observer, handler), limit, await, s.config.Logger)
	s.http = append(s.http, server)
	s.group.Go(func() {
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.config.Logger.Error("an HTTP listener failed", "error", err)
			s.failure.Store(&err)
		}
	})
}

// ServeHTTP serves /ws, /healthz, /readyz, the HTTP API if it is on, Config.Web, and the transport descriptor for
// reTHINK clients.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.handler.ServeHTTP(w, r) }

// MetricsHandler returns the handler for the Prometheus metrics. The handler requires no login.
func (s *Server) MetricsHandler() http.Handler {
	return promhttp.HandlerFor(s.registry, promhttp.HandlerOpts{})
}

// Addr returns the address of a listener, or nil if there is none of that name.
func (s *Server) Addr(name string) net.Addr { return s.listeners.addresses[name] }

// URL returns the WebSocket URL of the HTTP listener for clients on this computer, or "" without that listener.
func (s *Server) URL() string {
	at, ok := s.Addr(HTTP).(*net.TCPAddr)
	if !ok {
		return ""
	}
	scheme := "ws"
	host := at.String()
	if s.settings.Load().certificate != nil {
		scheme = "wss"
	}
	if at.IP.IsUnspecified() {
		host = fmt.Sprintf("localhost:%d", at.Port)
	}
	return scheme + "://" + host + "/ws"
}

// Services returns the node's shared parts, for example to send to a queue from the embedding program.
// On a durable node, call it for each use: Broker and Resolver are replaced after a storage failure or a failover, and
// are nil while this node does not own the queues.
func (s *Server) Services() Services {
	if q := s.owner.current.Load(); q != nil {
		return q.services
	}
	return s.services
}

// TURN returns the TURN server, or nil.
func (s *Server) TURN() *turn.Server { return s.listeners.turn }

// PeerID returns the ID by which peer nodes know this node, or "" if this node has neither node.key nor storage.
func (s *Server) PeerID() string {
	if s.settings.Load().Node.Key == "" && s.storage == nil {
		return ""
	}
	return s.key.ID()
}

// Ready returns nil if the node is ready for new clients, and otherwise the reason why not. /readyz reports the result.
func (s *Server) Ready() error {
	switch failure := s.failure.Load(); {
	case s.draining.Load():
		return auth.ErrDraining
	case failure != nil:
		return *failure
	case !s.services.Auth.KeysLoaded():
		return auth.ErrUnavailable
	case s.config.Cluster != nil:
		return cmp.Or(s.storage.embedded.Replaced(), s.member.Ready(), s.quorum(), s.storage.replicas.Status().Err)
	case s.member != nil: // ignores the queues, or a load balancer would drop every node during a failover
		return s.member.Ready()
	case !s.owner.available():
		return errNoQueues
	}
	return nil
}

// quorum returns an error if fewer than two members are running. The mesh does not check this, because members that
// stop cleanly leave the mesh, but JetStream still needs two.
func (s *Server) quorum() error {
	if 2*s.member.Stats().Nodes < clusterSize {
		return errNoQuorum
	}
	return nil
}

// Reload reads the configuration, the token keys and the certificate again, and also applies them to connected clients.
// If Reload returns an error, nothing has changed.
func (s *Server) Reload() error {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	next, err := loadSettings(&s.config)
	if err != nil {
		return err
	}
	if err = next.mayReplace(s.settings.Load()); err == nil {
		err = s.configureQueues(next)
	}
	if err != nil {
		return next.locate(s.config.ConfigFile, err)
	}
	if next.certificate != nil {
		next.certificate.takeOver(s.settings.Load().certificate)
	}
	previous := s.settings.Swap(next)
	if !next.turn.equal(&previous.turn) {
		s.node.SetExternalIssuers(next.turn.issuers())
	}
	for _, warning := range s.config.fileWarnings(next) {
		s.config.Logger.Warn(warning)
	}
	memory := s.services.Budget
	before := memory.Limit()
	memory.SetLimit(int64(next.Limits.Memory))
	if memory.Limit() < before {
		memory.AllowOverdraft() // otherwise the backlog could lock out the consumers that would drain it
	}
	s.services.Auth.Apply(next.rules)
	s.node.ReviewNames()
	s.workers.Configure(s.node, next.Workers)
	s.reviewClients()
	if q := s.owner.current.Load(); q != nil {
		q.webhooks.Configure(next.webhooks)
	}
	return nil
}

// configureQueues applies new settings to the resolvers of the queues and the rooms. If this node does not own the
// queues, it tries the settings on an empty broker, so that all nodes refuse the same settings.
func (s *Server) configureQueues(next *settings) (err error) {
	q := s.owner.current.Load()
	if q == nil {
		if q, err = newQueues(s.config.Domain, s.settings.Load(), Services{}); err != nil {
			return err
		}
	}
	if err := q.services.Resolver.Configure(s.config.Domain, next.Config); err != nil {
		return err
	}
	if err := s.services.topics.configure(s.config.Domain, next.Config); err != nil {
		return err
	}
	return s.services.rooms.configure(s.config.Domain, next.Config)
}

// Close shuts the node down gracefully. It refuses new clients, notifies each connected client in that client's
// protocol, and returns when everything has stopped. Without storage, queued messages are logged as dropped. Further
// calls do nothing.
func (s *Server) Close() {
	s.closing.Do(func() {
		s.draining.Store(true)
		s.config.Logger.Info("shutting down")
		time.Sleep(s.config.DrainDelay)
		s.services.rooms.leave()
		if q := s.owner.current.Load(); q != nil {
			q.native.rooms.Flush()
			q.native.service.AwaitReceipts()
		}
		s.services.events.stopping()
		s.services.Auth.Drain()
		if q := s.owner.current.Load(); q != nil {
			q.awaitClients()
		}
		s.release()
		s.services.Drops.Flush()
		flushLog(s.config.Logger)
	})
}

// release stops everything that start has started. It also works after start has failed partway.
func (s *Server) release() {
	s.workers.Close()
	if s.node != nil {
		s.node.Close()
	} else if s.member != nil {
		s.member.Close()
	}
	s.stop()
	s.owner.group.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	for _, server := range s.http {
		if server.Shutdown(ctx) != nil {
			server.Close()
		}
	}
	s.listeners.close()
	s.group.Wait()
	if s.storage != nil {
		s.storage.close()
	}
}
