package node

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"
	"golang.org/x/time/rate"

	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/origins"
)

// A socketTable accepts WebSockets, enforces Limits.Clients, and tracks the open sockets so that they can be closed.
type socketTable struct {
	node *Node
	// These limit the warnings of refused sockets: clients retry, and anyone can trigger them.
	strippedWarnings *rate.Limiter
	originWarnings   *rate.Limiter

	mu   sync.Mutex
	open map[connection]struct{}
}

// A connection is a client or a protocolConn. goAway starts to close it at shutdown, and does not wait.
type connection interface{ goAway() }

func newSocketTable(n *Node) *socketTable {
	return &socketTable{
		node:             n,
		strippedWarnings: rate.NewLimiter(rate.Every(time.Minute), 1),
		originWarnings:   rate.NewLimiter(rate.Every(time.Minute), 1),
		open:             map[connection]struct{}{},
	}
}

func (t *socketTable) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n := t.node
	if lostUpgrade(r) {
		t.refuseStripped(w, r)
		return
	}
	if len(n.config.Origins) > 0 && !origins.Allowed(r, n.config.Origins) {
		t.refuseOrigin(w, r)
		return
	}
	if !memnet.IsPipe(r.RemoteAddr) { // the node's own runtimes do not wait
		admitted := n.admission.awaitUpgrade(r.Context())
		if !admitted {
			http.Error(w, "the connection was closed before its upgrade", http.StatusServiceUnavailable)
			return
		}
	}
	if !n.tasks.enter() {
		http.Error(w, reasonShutdown, http.StatusServiceUnavailable)
		return
	}
	defer n.tasks.leave()
	if n.cutOff() {
		http.Error(w, mesh.ErrCutOff.Error(), http.StatusServiceUnavailable)
		return
	}
	protocols := slices.Sorted(maps.Keys(n.config.Protocols))
	slices.Reverse(protocols) // prefers the newest version that the client offers
	hijacker := &corkingHijacker{ResponseWriter: w, limit: n.config.Limits.PingLimit}
	var c *client // set before the first read, unless the socket is for another protocol
	conn, err := websocket.Accept(hijacker, r, &websocket.AcceptOptions{
		Subprotocols:       append([]string{Subprotocol}, protocols...),
		InsecureSkipVerify: true, // the origin is checked above
		CompressionMode:    websocket.CompressionDisabled,
		OnPongReceived: func(_ context.Context, payload []byte) {
			if c != nil {
				c.socket.pong(payload)
			}
		},
	})
	if err != nil {
		n.config.Logger.Debug("socket refused", "remote", r.RemoteAddr, "error", err)
		return
	}
	if name := cmp.Or(conn.Subprotocol(), protocolOf(r)); n.config.Protocols[name] != nil {
		t.serveProtocol(conn, hijacker.tcp, r, name)
		return
	}
	c = newClient(n, conn, hijacker.tcp, conn.Subprotocol() == Subprotocol, r.RemoteAddr, n.catalogue.stunURL(r))
	if !t.add(c) {
		conn.Close(websocket.StatusTryAgainLater, reasonFull)
		return
	}
	c.progress.start()
	if c.usesFrames {
		c.control.handshake()
	}
	n.tasks.start(c.serve) // returning frees the request, the HTTP buffers and the handler's large stack
}

// add registers a socket. It reports false if the node is closing or has reached Limits.Clients.
func (t *socketTable) add(c connection) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.node.tasks.stopped() || len(t.open) >= t.node.config.Limits.Clients {
		return false
	}
	t.open[c] = struct{}{}
	return true
}

func (t *socketTable) remove(c connection) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, c)
}

func (t *socketTable) list() []connection {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.open))
}

// closeRuntimes closes the sockets of all runtimes except the node's own, so that they reconnect to another node.
func (t *socketTable) closeRuntimes() {
	for _, c := range t.list() {
		if c, ok := c.(*client); ok && !c.internal.Load() {
			c.socket.closeWith(websocket.StatusTryAgainLater, mesh.ErrCutOff.Error())
		}
	}
}

const strippedUpgrade = "a WebSocket request came without its upgrade; a proxy in front of the node must use HTTP/1.1 " +
	"and pass the Upgrade and Connection headers"

// lostUpgrade reports whether a proxy has stripped the upgrade from a WebSocket request.
func lostUpgrade(r *http.Request) bool {
	// Proxies remove the hop-by-hop headers and leave the key. A browser that merely visits /ws sends no key.
	intact := r.ProtoAtLeast(1, 1) && mentions(r, "Upgrade", "websocket") && mentions(r, "Connection", "upgrade")
	return !intact && r.Header.Get("Sec-WebSocket-Key") != ""
}

// refuseStripped responds with 426, and warns.
func (t *socketTable) refuseStripped(w http.ResponseWriter, r *http.Request) {
	if config := &t.node.config; t.strippedWarnings.AllowN(config.Clock.Now(), 1) {
		config.Logger.Warn(strippedUpgrade, "remote", r.RemoteAddr)
	}
	w.Header().Set("Connection", "Upgrade")
	w.Header().Set("Upgrade", "websocket")
	http.Error(w, strippedUpgrade, http.StatusUpgradeRequired)
}

const foreignOrigin = "a page's origin is not among the node's --origins, which must name its port too if it has one"

// refuseOrigin responds with 403. It also warns, because a browser hides the response from the page.
func (t *socketTable) refuseOrigin(w http.ResponseWriter, r *http.Request) {
	config := &t.node.config
	if t.originWarnings.AllowN(config.Clock.Now(), 1) {
		origin := fmt.Sprintf("%.100s", r.Header.Get("Origin"))
		config.Logger.Warn(foreignOrigin, "origin", origin, "remote", r.RemoteAddr)
	}
	http.Error(w, foreignOrigin, http.StatusForbidden)
}

func mentions(r *http.Request, header, word string) bool {
	return strings.Contains(strings.ToLower(strings.Join(r.Header.Values(header), ",")), word)
}
