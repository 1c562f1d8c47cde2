package server

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/cluster"
	"github.com/hyroute/hyroute/node/internal/feed"
	"github.com/hyroute/hyroute/node/internal/protocol/native"
	"github.com/hyroute/hyroute/node/internal/workers"
)

const (
	keysInterval = 5 * time.Minute
	keysRetry    = 5 * time.Second // until the JWKS has been read once
	replicasWait = 2 * time.Second
)

// Start starts a node and returns when it accepts clients. A cluster node waits for the other nodes, but may still be
// copying their data when Start returns; see [Server.Ready].
func Start(c Config) (*Server, error) { return StartContext(context.Background(), c) }

// StartContext is like [Start], but gives up when ctx ends. After StartContext has returned, ctx has no effect.
func StartContext(ctx context.Context, c Config) (*Server, error) {
	if err := c.fill(); err != nil {
		return nil, err
	}
	c.Logger = bufferLog(c.Logger)
	defer flushLog(c.Logger)
	settings, err := loadSettings(&c)
	if err = cmp.Or(err, c.requireStorageChoice()); err != nil {
		return nil, err
	}
	s := &Server{config: c, registry: prometheus.NewRegistry(), pipe: newPipeListener()}
	s.observer = newObserver(s.registry, c.Logger)
	network := memnet.FromContext(ctx)
	s.listeners.network = network
	s.pipe.network = network
	s.owner = &ownership{open: s.openQueues, serveForwarded: s.serveForwarded, logger: c.Logger}
	s.workers = workers.New(c.Domain, c.Logger)
	s.settings.Store(settings)
	var running context.Context
	running, s.stop = context.WithCancel(context.Background())
	detach := context.AfterFunc(ctx, s.stop)
	if err = s.start(running, settings); !detach() {
		err = ctx.Err()
	}
	if err != nil {
		s.release()
		return nil, err
	}
	for _, warning := range c.warnings(settings) {
		c.Logger.Warn(warning)
	}
	warnOfOpenFileLimit(c.Logger, settings.rules.Limits().Connections)
	return s, nil
}

// start starts the parts of the node in dependency order. It accepts clients only when everything else is running.
func (s *Server) start(ctx context.Context, settings *settings) error {
	s.services.Budget = budget.New(int64(settings.Limits.Memory))
	s.manageMemory(ctx, settings)
	gate := newStartupGate(s.config.clustered())
	if gate.clustered { // first, because even opening the storage may wait for the other nodes
		if err := s.openHTTP(ctx, gate, settings); err != nil {
			return err
		}
	}
	if err := s.openStorage(ctx); err != nil {
		return err
	}
	if err := s.createServices(ctx, settings); err != nil {
		return err
	}
	if err := s.listeners.openTCP(s.config.acceptors(), s.tlsConfig()); err != nil {
		return err
	}
	if err := s.listeners.openUDP(&s.config, s.services.Auth); err != nil {
		return err
	}
	if !gate.clustered { // last, so that an open HTTP port implies that the other ports are open
		if err := s.openHTTP(ctx, gate, settings); err != nil {
			return err
		}
	}
	config := s.nodeConfig(ctx, settings)
	if err := s.startNode(ctx, config); err != nil {
		return err
	}
	s.node.SetExternalIssuers(settings.turn.issuers())
	s.serveHTTP(s.pipe, s.node, config.Limits.Clients, awaiting(s.services.Auth, HTTP))
	if err := s.services.rooms.start(ctx, s); err != nil {
		return err
	}
	if s.config.Cluster != nil { // now, because no node can load the queues while an incomplete copy leads the journal
		s.watchReplicas(ctx)
	}
	s.group.Go(func() { s.followLogins(ctx) })
	if err := s.owner.start(ctx); err != nil {
		return err
	}
	if err := s.services.logouts.Await(ctx); err != nil {
		return err
	}
	if s.config.Cluster != nil {
		if err := s.storage.enterService(ctx); err != nil {
			return err
		}
		s.awaitCurrentReplicas(ctx)
	}
	s.services.clients.Start()
	s.workers.Configure(s.node, settings.Workers)
	s.registry.MustRegister(collector{s}, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	s.group.Go(func() { refreshKeys(ctx, s.services.Auth) })
	s.acceptClients(ctx, gate, config.Limits.Clients)
	return nil
}

// openHTTP binds the HTTP and metrics listeners. Until the gate opens, they answer only health checks.
func (s *Server) openHTTP(ctx context.Context, gate *startupGate, settings *settings) error {
	own := []Acceptor{{Name: HTTP, Listen: s.config.Listen}, {Name: Metrics, Listen: s.config.Metrics}}
	if err := s.listeners.openTCP(own, s.tlsConfig()); err != nil {
		return err
	}
	limit := s.config.node(settings.rules.Limits()).Limits.Clients
	for _, a := range own {
		if l := s.listeners.tcp[a.Name]; l != nil {
			s.serveHTTP(l, gate.handler(ctx, a.Name), limit, gate.await)
		}
	}
	return nil
}

func (s *Server) openStorage(ctx context.Context) error {
	if !s.config.durable() {
		return nil
	}
	s.storage = &storage{config: &s.config}
	if err := s.storage.open(ctx); err != nil {
		return err
	}
	s.workers.UseStore(s.storage.objectStore())
	if rerouter := s.storage.rerouter; rerouter != nil {
		s.group.Go(func() { rerouter.Run(ctx) })
	}
	if folder := s.storage.folder; folder != nil && folder.New { // perhaps a wrong path, or a missing mount
		path, _ := filepath.Abs(folder.Path)
		s.config.Logger.Warn("starting with a new, empty data folder", "folder", path)
	}
	return nil
}

func (s *Server) createServices(ctx context.Context, settings *settings) (err error) {
	if s.key, err = s.loadKey(ctx, settings); err != nil {
		return err
	}
	own, err := s.key.RuntimeURL(s.config.Domain)
	if err != nil {
		return err
	}
	logger := s.config.Logger
	s.services = Services{Budget: s.services.Budget, Drops: drops.New(logger), Logger: logger}
	s.services.windows = &feed.Connections{}
	s.watchClock(ctx)
	if s.services.rooms, err = newNodeRooms(&s.config, settings); err != nil {
		return err
	}
	s.services.Auth = auth.New(settings.rules, auth.Options{
		Internal: own, ReservedNames: []string{native.Name}, Observer: s.observer,
		TrustedProxies: s.config.TrustedProxies, InternalRooms: s.services.rooms.runtime(), PermitSecret: s.key.Seed(),
	})
	s.services.Auth.RefreshKeys(ctx)
	return nil
}

func (s *Server) loadKey(ctx context.Context, settings *settings) (*identity.Key, error) {
	switch {
	case settings.Node.Key != "":
		key, err := identity.LoadOrNew(settings.Node.Key)
		if err != nil {
			return nil, settings.locate(s.config.ConfigFile, fmt.Errorf("node.key: %w", err))
		}
		return key, nil
	case s.storage != nil:
		return s.storage.key(ctx)
	}
	return identity.New()
}

func (s *Server) nodeConfig(ctx context.Context, settings *settings) node.Config {
	c := s.config.node(settings.rules.Limits())
	c.Auth = s.services.Auth
	c.Budget = s.services.Budget
	c.Drops = s.services.Drops
	c.Waker = s.workers
	c.Protocols = map[string]func(net.Conn){}
	for _, a := range s.config.acceptors() {
		for _, name := range a.Subprotocols {
			c.Protocols[name] = func(conn net.Conn) { s.owner.serve(ctx, a.Name, conn) }
		}
	}
	if s.listeners.turn != nil {
		c.Issuer = s.listeners.turn
	}
	if stun, ok := s.Addr(STUN).(*net.UDPAddr); ok {
		c.STUNPort = stun.Port
	}
	return c
}

func (s *Server) startNode(ctx context.Context, config node.Config) (err error) {
	if s.config.clustered() {
		if err := s.joinCluster(ctx, config.Limits.AllEntries); err != nil {
			return err
		}
		config.Cluster = s.member
		s.services.rooms.join(s)
		if s.services.topics, err = newNodeTopics(ctx, s); err != nil {
			return err
		}
		config.TopicService = s.services.topics.from
	}
	s.services.events = newEventSources(s.settings.Load().Events, s.member)
	s.followLogouts(ctx)
	s.services.clients = newDirectory(s)
	s.services.objects = s.workers
	if s.member != nil {
		s.workers.Join(s.member.Mesh())
	}
	s.node, err = node.New(config)
	if err == nil && s.config.clustered() {
		s.watchLinks(ctx)
	}
	return err
}

func (s *Server) joinCluster(ctx context.Context, entries int) (err error) {
	timeout := s.config.clusterTimeout()
	config := cluster.Config{
		Conn: s.storage.relay, Entries: entries, Timeout: timeout, Logger: s.config.Logger,
		Reroutes: s.storage.rerouter != nil,
	}
	if s.config.Cluster != nil {
		config.Size = clusterSize
	}
	if s.member, err = cluster.Join(ctx, config); err != nil {
		return err
	}
	if err := announceFormat(s.storage.relay, s.member.Mesh()); err != nil {
		return err
	}
	s.owner.gateway, err = openGateway(ctx, s.storage.tunnel, s.member.Mesh(), s.services.Budget)
	return err
}

// watchReplicas starts comparing this member's replicas with those of the others.
func (s *Server) watchReplicas(ctx context.Context) {
	s.storage.replicas.Reachable = s.member.Ready
	s.group.Go(func() { s.storage.replicas.Run(ctx) })
}

// awaitCurrentReplicas waits up to replicasWait for this member's replicas. A longer copy continues after the node has
// started, so that /readyz and the metrics can show it.
func (s *Server) awaitCurrentReplicas(ctx context.Context) {
	brief, cancel := context.WithTimeout(ctx, replicasWait)
	defer cancel()
	for s.storage.replicas.Status().Err != nil && sleep.For(brief, replicasWait/100) == nil {
	}
}

// openQueues loads the queues and puts them into service.
func (s *Server) openQueues(ctx context.Context) (*queues, error) {
	domain := s.config.Domain
	settings := s.settings.Load()
	services := s.services
	services.node = s.node
	services.network = s.listeners.network
	q, err := newQueues(domain, settings, services)
	if err != nil {
		return nil, settings.locate(s.config.ConfigFile, err)
	}
	err = q.start(ctx, &s.config, s.storage, host.Options{Domain: domain, Key: s.key, Dial: s.pipe.dial})
	s.reloading.Lock()
	defer s.reloading.Unlock()
	if latest := s.settings.Load(); err == nil && latest != settings { // Reload ran during the journal replay
		err = q.services.Resolver.Configure(domain, latest.Config)
		q.webhooks.Configure(latest.webhooks)
	}
	if err != nil {
		q.abort()
		return nil, err
	}
	s.owner.current.Store(q)
	q.native.service.Review() // it has served clients since start, while no review reached it
	return q, nil
}

func (s *Server) acceptClients(ctx context.Context, gate *startupGate, limit int) {
	pages := s.onlyLocalPages(withConsole(s.config.Console, s.workers.Handler(s.node)))
	clients := limitUpgrades(s.services.Auth, s.withAPI(ctx, pages))
	s.handler = s.refuseDefaultMux(withHealth(s.Ready, behindProxies(s.config.TrustedProxies, clients)))
	metrics := http.NewServeMux()
	metrics.Handle("GET /metrics", s.MetricsHandler())
	if s.config.Pprof {
		handleProfiles(metrics)
	}
	monitoring := withHealth(s.Ready, s.onlyLocalNames(metrics))
	gate.open(s.services.Auth, map[string]http.Handler{HTTP: s.handler, Metrics: monitoring})
	for name, l := range s.listeners.tcp {
		if name != HTTP && name != Metrics {
			serve := func(conn net.Conn) { s.serveTCP(ctx, name, conn) }
			await := awaiting(s.services.Auth, name)
			logger := s.config.Logger.With("protocol", name)
			s.group.Go(func() { accept(ctx, l, serve, limit, await, logger) })
		}
	}
	if socket := s.listeners.stun; socket != nil {
		s.group.Go(func() { s.listeners.stunServer.Serve(socket) })
	}
}

func (s *Server) serveTCP(ctx context.Context, protocol string, conn net.Conn) {
	if surplus := asSurplus(conn); surplus != nil {
		s.serveSurplus(protocol, conn, surplus)
		return
	}
	s.owner.serve(ctx, protocol, conn)
}

func refreshKeys(ctx context.Context, a *auth.Authenticator) {
	for last := time.Now(); sleep.For(ctx, keysRetry) == nil; {
		if !a.KeysLoaded() || time.Since(last) >= keysInterval {
			a.RefreshKeys(ctx)
			last = time.Now()
		}
	}
}
