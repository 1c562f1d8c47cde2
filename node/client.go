package node

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// Subprotocol is the WebSocket subprotocol of clients that speak sessions.
const Subprotocol = "hyroute.1"

// Close codes.
const (
	closeGoingAway = websocket.StatusGoingAway
	closeErrors    = websocket.StatusPolicyViolation
	closeByClient  = websocket.StatusCode(4000)
	closeReplaced  = websocket.StatusCode(4001)
	closeTooSlow   = websocket.StatusCode(4002)
	closeLogin     = websocket.StatusCode(4003)
	reasonShutdown = "the node is shutting down"
	reasonFull     = "too many clients (limits.connections)"
	reasonReplaced = "replaced"
)

const (
	maxCloseReason = 123       // RFC 6455 section 5.5
	maxBeforeLogin = 32 << 10  // bytes of a message from a stranger to a node that requires a login
	setupMessages  = 32        // cover a typical open, registrations and subscriptions
	maxReadGuess   = 128 << 10 // holds any FORWARD
)

// A client is a runtime's connection. One goroutine reads it and passes each message to a part.
type client struct {
	node     *Node
	sessions bool // speaks sessions

	internal  atomic.Bool                // it is the node's own runtime
	returning atomic.Bool                // it tried a re-open, so its runtime has not restarted
	session   atomic.Pointer[session]    // nil: nothing is open
	login     atomic.Pointer[auth.Login] // set before session

	stamp uint64 // of its attachment, in a cluster; only the reading goroutine sets it

	out      *sendBuffer
	socket   *socket
	relay    relay
	router   router
	requests requests
	control  sessionControl
	settings settings
}

func newClient(n *Node, conn *websocket.Conn, tcp *corkedConn, sessions bool, remote, stun string) *client {
	c := &client{node: n, sessions: sessions}
	c.socket, c.out = newSocket(c, conn, tcp)
	c.relay, c.router, c.requests = newRelay(c), newRouter(c), newRequests(c)
	c.control, c.settings = newSessionControl(c, remote), newSettings(c, stun)
	return c
}

// serve reads the socket until it ends, and then releases all that belongs to it.
func (c *client) serve() {
	defer c.control.awaitLogin()()
	idle := time.AfterFunc(c.node.config.Limits.OpenLimit, func() {
		if c.session.Load() == nil {
			c.socket.closeWith(closeErrors, "no open request in time")
		}
	})
	defer idle.Stop()
	err := c.socket.read()
	if login := c.login.Load(); login != nil {
		login.Disconnect()
	}
	c.node.routes.detach(c)
	c.node.watches.release(c)
	c.socket.end(err)
	c.relay.release()
	c.requests.wait()
	c.node.sockets.remove(c)
	c.node.config.Logger.Debug("socket ended", "runtime", c.url(), "error", err)
}

func (c *client) goAway() { c.socket.closeWith(closeGoingAway, reasonShutdown) }

// post sends an envelope of the node's own to the client.
func (c *client) post(e message.Envelope) { c.socket.send(e.Append(nil)) }

// update sends a message from mn:/session. Its body still lacks the closing brace.
func (c *client) update(body []byte) {
	c.post(message.Envelope{Type: message.Update, From: sessionURL, To: c.url(), Body: append(body, '}')})
}

// url is the URL of the client's runtime, or empty.
func (c *client) url() string {
	if s := c.session.Load(); s != nil {
		return s.route.url.String()
	}
	return ""
}

func (c *client) setSession(s *session, login *auth.Login) {
	c.login.Store(login)
	c.session.Store(s)
	if login.Internal() {
		c.internal.Store(true)
		c.out.makeEssential(&c.node.config.Limits)
	}
}

// user is the verified user of the client, or empty.
func (c *client) user() string {
	if login := c.login.Load(); login != nil {
		return login.User().ID()
	}
	return ""
}

// encrypts reports whether the client has a prekey.
func (c *client) encrypts() bool { return c.session.Load().route.ownPrekey() != "" }

// closeDirect tells a client, which may be nil, to close its direct connection to a runtime.
func (c *client) closeDirect(peer address.Address) {
	if c != nil && c.sessions {
		c.update(append(message.AppendString([]byte(`{"peer":`), peer.String()), `,"revoked":true`...))
	}
}

var errMayNotMessage = &refusal.Error{
	Code: 403, Name: "forbidden", Desc: "the node's rules (auth.messaging) do not let these two users message each other",
}

// mayMessage reports whether the client may exchange frames, messages and signals with a connected runtime.
func (c *client) mayMessage(to *route) bool {
	login := c.login.Load()
	if login == nil || !c.node.config.Auth.RestrictsMessaging() {
		return true
	}
	if remote := to.remote.Load(); remote != nil && remote.Internal { // it has no login here
		return true
	}
	return login.MayMessage(to.sharedLogin.Load())
}

// Addresses of the node's own parts.
const (
	sessionURL   = "mn:/session"
	validatorURL = "mn:/validator"
	framesURL    = "mn:/frames"
	clientURL    = "mn:/client" // a client that did not say who it is
)

var okBody = []byte(`{"code":200}`)

// answer answers e on this socket.
func (c *client) answer(e *message.Envelope, body []byte) { c.socket.send(response(e, body)) }

// question keeps what a later answer needs.
func question(e *message.Envelope) message.Envelope {
	return message.Envelope{ID: e.ID, From: e.From, To: e.To}
}

func response(e *message.Envelope, body []byte) []byte {
	answer := message.Envelope{ID: e.ID, Type: message.Response, From: e.To, To: e.From, Body: body}
	return answer.Append(nil)
}

// answerError answers e with 200, or with what is wrong.
func (c *client) answerError(e *message.Envelope, err *refusal.Error) {
	if err != nil {
		c.answer(e, err.Body(""))
		return
	}
	c.answer(e, okBody)
}

// invalid answers what cannot be read.
func (c *client) invalid(e *message.Envelope, desc string) {
	body := refusal.New(400, desc).Body("")
	c.answer(&message.Envelope{ID: e.ID, From: cmp.Or(e.From, clientURL), To: validatorURL}, body)
}
