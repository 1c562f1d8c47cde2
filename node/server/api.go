package server

import (
	"context"
	"errors"
	"net"
	"net/http"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/node/internal/protocol/httpapi"
	"github.com/hyroute/hyroute/node/internal/rooms"
)

// withAPI returns a handler that serves the HTTP API and passes other requests to next. If another node owns the
// queues, API calls are forwarded to that node.
func (s *Server) withAPI(running context.Context, next http.Handler) http.Handler {
	gateway := s.owner.gateway
	forwarder := httpapi.NewForwarder(func(term string, conn net.Conn) {
		gateway.forward(running, term, HTTP, conn)
	})
	owner := func(ctx context.Context) httpapi.Owner {
		term := ""
		if gateway != nil && s.owner.current.Load() == nil {
			term = gateway.awaitOwner(ctx)
		}
		if q := s.owner.current.Load(); q != nil {
			return q.api
		}
		if term == "" {
			return nil
		}
		return forwarder.To(term)
	}
	checkName := func(r *http.Request) error {
		if err := s.checkUnpublished(r); err != nil {
			return err
		}
		return s.checkName(r)
	}
	return &httpapi.Front{
		Enabled: s.ServesAPI, Reads: s.config.Console != nil, Owner: owner, Origins: s.config.Origins, Next: next,
		Auth: s.services.Auth, Budget: s.services.Budget,
		HasLogins: s.hasLogins, CheckName: checkName, PageRefused: s.logRefusedPage,
	}
}

// ServesAPI reports whether Config.API or the configuration file enables the HTTP API.
func (s *Server) ServesAPI() bool { return s.config.API || s.settings.Load().API }

// startAPI starts the HTTP API's service. The service runs even if the API is disabled on this node, because other
// nodes of the cluster may have it enabled and forward their calls here.
func (q *queues) startAPI(runtime host.Options) (err error) {
	dial := func(ctx context.Context, network, at string) (net.Conn, error) {
		if at != pipeHost { // a caller's address must not make the node dial another host
			return nil, errors.New("the HTTP API reaches only the clients of this node")
		}
		return runtime.Dial(ctx, network, at)
	}
	q.api, err = httpapi.New(q.ctx, httpapi.Options{
		Domain: runtime.Domain, Auth: q.services.Auth, Budget: q.services.Budget,
		Queues: q.native.service, Rooms: q.native.rooms, Logs: rooms.NewAPILogs(q.logs, q.native.rooms),
		Logouts: q.logouts, Connections: q.services.clients, Objects: q.services.objects,
		AskForToken: q.services.node.AskForToken, NodeURL: "ws://" + pipeHost + "/ws", Dial: dial,
	})
	if err != nil {
		return err
	}
	q.forwardedCalls = newPipeListener()
	// There is no idle timeout, because the forwarding node closes idle connections.
	server := &http.Server{Handler: q.api, ReadTimeout: httpapi.BodyTimeout, IdleTimeout: -1}
	q.group.Go(func() { _ = server.Serve(q.forwardedCalls) })
	q.group.Go(func() {
		q.api.Run()
		server.Close()
	})
	return nil
}
