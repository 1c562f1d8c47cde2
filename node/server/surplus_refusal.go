package server

import (
	"net"
	"net/http"
	"slices"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/httpapi"
	"github.com/hyroute/hyroute/node/internal/protocol/mqtt"
)

// monitoringPaths are served on surplus connections too. Otherwise a supervisor would restart a node for being full.
var monitoringPaths = []string{"/healthz", "/readyz", "/metrics"}

// refuseSurplusRequests answers a request on a surplus connection with 503 and the cause.
func refuseSurplusRequests(o *observer, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		cause, surplus := r.Context().Value(surplusKey{}).(*auth.LimitError)
		if surplus {
			w.Header().Set("Connection", "close")
		}
		if !surplus || slices.Contains(monitoringPaths, r.URL.Path) {
			next.ServeHTTP(w, r)
			return
		}
		o.LimitReached(auth.Client{Protocol: HTTP, Remote: r.RemoteAddr}, cause)
		httpapi.Unavailable(w, cause)
	})
}

// serveSurplus refuses a client for which the node has no place. On the queue owner, an MQTT device may take over the
// place of its own earlier connection.
func (s *Server) serveSurplus(protocol string, conn net.Conn, surplus *surplusConn) {
	if protocol != MQTT || s.owner.current.Load() == nil {
		s.refuseSurplusClient(protocol, conn, surplus.cause)
		return
	}
	s.owner.serveLocally(MQTT, &mqtt.SurplusConn{Conn: conn, Surplus: mqtt.Surplus{Cause: surplus.cause, Keep: surplus.keep}})
}

// refuseSurplusClient tells a client the cause in its own protocol. It runs that protocol's server over an empty
// broker, with an authenticator that admits nobody, so it also works on a node that does not own the queues. The
// client of an additional Acceptor gets no answer.
func (s *Server) refuseSurplusClient(protocol string, conn net.Conn, cause *auth.LimitError) {
	s.observer.LimitReached(auth.Client{Protocol: protocol, Remote: conn.RemoteAddr().String()}, cause)
	empty := &broker.Memory{}
	resolver, err := destinations.New(s.config.Domain, destinations.Config{}, empty)
	if err != nil {
		return
	}
	services := Services{
		Broker: empty, Resolver: resolver, Auth: auth.Refusing(cause), Budget: s.services.Budget, Logger: s.config.Logger,
	}
	switch protocol {
	case STOMP:
		newSTOMP(services)(conn)
	case AMQP:
		newAMQP(services)(conn)
	case MQTT:
		mqttServer(services).Serve(conn)
	default:
		return
	}
	linger(conn)
}
