package node

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/audit"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// Subprotocol is the WebSocket subprotocol of clients that can exchange session frames: the binary messages between two
// runtimes.
const Subprotocol = "hyroute.1"

// WebSocket close codes and reasons.
const (
	closeGoingAway = websocket.StatusGoingAway
	closeViolation = websocket.StatusPolicyViolation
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
	maxBeforeLogin = 32 << 10  // largest message before the login, on a node that requires one
	setupMessages  = 32        // enough for a typical open, registrations and subscriptions; see router.handle
	maxReadGuess   = 128 << 10 // largest initial size of the read buffer; holds any relayed frame
)

// A client is a runtime's connection to the node. One goroutine reads the socket, and passes binary messages to the
// relay and text messages to the router.
type client struct {
	node       *Node
	usesFrames bool // the client negotiated Subprotocol, so the node may relay session frames for it
	upgradedAt time.Time

	internal  atomic.Bool                // the client is the node's own runtime
	returning atomic.Bool                // the client asked to resume its node session, so it has not restarted
	session   atomic.Pointer[session]    // the runtime's session with the node; nil before the open request
	login     atomic.Pointer[auth.Login] // stored before session, so a client with a session has a login

	// stamp is the directory's clock at this client's open request. In a cluster, it decides which of two connections
	// of one runtime is the newer. Only the reader goroutine sets it.
	stamp      uint64
	ageAtLogin time.Duration // set with stamp

	out      *sendBuffer
	socket   *socket
	progress *socketProgress
	relay    relay
	router   router
	requests requests
	control  sessionControl
	settings settings
}

func newClient(n *Node, conn *websocket.Conn, tcp *corkedConn, usesFrames bool, remote, stun string) *client {
	c := &client{node: n, usesFrames: usesFrames, upgradedAt: time.Now()}
	c.progress = newSocketProgress(c)
	c.socket, c.out = newSocket(c, conn, tcp)
	c.relay, c.router, c.requests = newRelay(c), newRouter(c), newRequests(c)
	c.control, c.settings = newSessionControl(c, remote), newSettings(c, stun)
	return c
}

// serve reads the socket until it ends, and then releases what belongs to this connection. The runtime's session, route
// and login can outlast the socket, so that the runtime can reconnect and resume.
func (c *client) serve() {
	defer c.control.countPendingLogin()()
	idle := time.AfterFunc(c.node.config.Limits.OpenLimit, func() {
		if c.session.Load() == nil {
			c.socket.closeWith(closeViolation, "no open request in time")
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
	c.node.lag.removeService(c)
	c.relay.release()
	c.requests.wait()
	c.router.wait()
	c.control.wait()
	c.node.sockets.remove(c)
	c.node.config.Logger.Debug("socket ended", "runtime", c.url(), "error", err)
}

func (c *client) goAway() { c.socket.closeWith(closeGoingAway, reasonShutdown) }

// post sends a message from the node to the client.
func (c *client) post(e message.Envelope) { c.socket.send(e.Append(nil)) }

// update sends an update from mn:/session. body is a JSON object without its closing brace.
func (c *client) update(body []byte) {
	c.post(message.Envelope{Type: message.Update, From: sessionURL, To: c.url(), Body: append(body, '}')})
}

// url returns the URL of the client's runtime, or "" before the open.
func (c *client) url() string {
	if s := c.session.Load(); s != nil {
		return s.route.url.String()
	}
	return ""
}

func (c *client) setSession(s *session, login *auth.Login) {
	c.login.Store(login)
	c.session.Store(s)
	s.route.inNode.Store(login.Internal() || login.Delegated())
	if login.Internal() {
		c.internal.Store(true)
		c.out.makeEssential(&c.node.config.Limits)
		c.node.lag.addService(c)
	}
}

func (c *client) user() verified {
	if login := c.login.Load(); login != nil {
		return verifiedOf(login.User())
	}
	return verified{}
}

// encrypts reports whether the client has published a prekey, with which peers encrypt the frames that they relay to
// it.
func (c *client) encrypts() bool { return c.session.Load().route.ownPrekey() != "" }

// closeDirect tells the client to close its direct connection to a peer. c may be nil.
func (c *client) closeDirect(peer address.Address) {
	if c != nil && c.usesFrames {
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
	permitted := login.MayMessage(to.sharedLogin.Load())
	if !permitted {
		login.ReportRefusal(to.url.String(), audit.PermissionMessage)
	}
	return permitted
}

// Addresses of the node's own parts. "mn" is short for Message Node, reTHINK's name for a node.
const (
	sessionURL   = "mn:/session"
	validatorURL = "mn:/validator"
	framesURL    = "mn:/frames"
	clientURL    = "mn:/client" // stands for a client whose runtime is unknown
)

var okBody = []byte(`{"code":200}`)

// answer sends a response to e with the given body.
func (c *client) answer(e *message.Envelope, body []byte) { c.socket.send(response(e, body)) }

// replyFields returns the fields of e that are needed to respond later. It omits the body, which may refer to the read
// buffer.
func replyFields(e *message.Envelope) message.Envelope {
	return message.Envelope{ID: e.ID, From: e.From, To: e.To}
}

func response(e *message.Envelope, body []byte) []byte {
	answer := message.Envelope{ID: e.ID, Type: message.Response, From: e.To, To: e.From, Body: body}
	return answer.Append(nil)
}

// answerStatus responds to e with err, or with code 200 if err is nil.
func (c *client) answerStatus(e *message.Envelope, err *refusal.Error) {
	if err != nil {
		c.answer(e, err.Body(""))
		return
	}
	c.answer(e, okBody)
}

// invalid responds to a malformed message with code 400 from mn:/validator.
func (c *client) invalid(e *message.Envelope, desc string) {
	body := refusal.New(400, desc).Body("")
	c.answer(&message.Envelope{ID: e.ID, From: cmp.Or(e.From, clientURL), To: validatorURL}, body)
}
