package node

import (
	"crypto/subtle"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/protocol"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// A sessionControl handles one client's messages to mn:/session: open, re-open, token refresh, prekeys, peer watches,
// ping and close.
type sessionControl struct {
	client *client
	nonce  string // the challenge that an open must sign
	remote string // the client's network address

	pending  *auth.PendingSocket
	admitted bool // the socket has had its turn for a login

	refreshes backlog // a token with an unknown key waits for the issuer's key set

	// verified caches the last valid proof, to save a signature check after a restart of the node: every re-open is
	// then refused, and the open that follows carries the same proof.
	verified *verifiedProof // nil once a session is open
}

type verifiedProof struct {
	proof   identity.Proof
	runtime address.Address
}

func newSessionControl(c *client, remote string) sessionControl {
	return sessionControl{client: c, nonce: identity.Nonce(), remote: remote}
}

// handshake sends the node's first message, which carries the nonce, to a client that uses Subprotocol.
func (sc *sessionControl) handshake() {
	c := sc.client
	body := message.AppendString([]byte(`{"nonce":`), sc.nonce)
	body = message.AppendString(append(body, `,"domain":`...), c.node.config.Domain)
	body = strconv.AppendInt(append(body, `,"protocol":`...), protocol.Number, 10)
	body = message.AppendString(append(body, `,"run":`...), c.node.runID)
	body = append(body, `,"prekeys":true,"permits":true,"recheck":true`...) // protocol(1)
	if !c.socket.inProcess() {
		body = append(body, `,"marks":true`...)
		body = appendServiceEntry(c.node, body)
		body = appendTopicService(c.node, body)
	}
	if c.node.clustered() && !c.socket.inProcess() { // an in-process client cannot move to another node
		body = strconv.AppendInt(append(body, `,"silence":`...), c.node.silence().Milliseconds(), 10)
	}
	c.post(message.Envelope{Type: message.Handshake, From: sessionURL, To: clientURL, Body: append(body, '}')})
}

// handle dispatches a message to mn:/session by its type, and sends the response if the request fails.
func (sc *sessionControl) handle(e *message.Envelope) {
	c := sc.client
	if e.Type != message.Close {
		c.requests.pace()
	}
	var err *refusal.Error
	switch e.Type {
	case message.Open, message.ReOpen:
		err = sc.open(e)
	case message.Update:
		err = sc.refresh(e)
	case message.Read, message.Create:
		err = sc.prekeyRequest(e)
	case message.Subscribe, message.Unsubscribe:
		err = c.node.watches.request(c, e)
	case message.Ping:
		sc.ping(e)
	case message.Close:
		err = sc.close(e)
	default:
		err = refusal.New(400, "type: expected open, re-open, update, read, create, subscribe, unsubscribe, ping or close")
	}
	switch {
	case err == nil:
	case err == errNewerSocket: // if another run has sent this login, it tries again and then takes over
		c.answerStatus(e, err)
		c.socket.closeWith(websocket.StatusTryAgainLater, err.Desc)
	case err.Code == 401:
		c.answer(e, err.Body(string(message.AppendString([]byte(`,"nonce":`), sc.nonce))))
	default:
		c.answer(e, err.Body(""))
	}
}

// ping answers a probe. One that names another socket by its nonce comes from a spare socket, and asks about that one.
func (sc *sessionControl) ping(e *message.Envelope) {
	c := sc.client
	var body struct{ Socket string }
	if json.Unmarshal(e.Body, &body) != nil || body.Socket == "" {
		c.progress.probed()
		c.answer(e, okBody)
		return
	}
	runtime, _ := address.Parse(e.From)
	var other *client
	if r, _, _ := c.node.routes.locate(runtime); r != nil {
		other = r.client.Load()
	}
	if other != nil && subtle.ConstantTimeCompare([]byte(other.control.nonce), []byte(body.Socket)) == 1 {
		c.answer(e, other.progress.probeStatus())
	} else {
		c.answer(e, okBody)
	}
}

type openBody struct {
	Key       string `json:"key"`
	Signature string `json:"signature"`
	Nonce     string `json:"nonce"`
	Token     string `json:"token"`
	Heartbeat bool   `json:"heartbeat"`
	Announce  bool   `json:"announce"`
	Marks     bool   `json:"marks"`
	Echoes    bool   `json:"echoes"`
	Protocol  int    `json:"protocol"`
	Recheck   bool   `json:"recheck"` // protocol(1)
	Prekey    string `json:"prekey"`
	OrOpen    bool   `json:"orOpen"` // a re-open counts as an open if its session is gone
}

// open handles an open or re-open. If it returns nil, a response has been queued; otherwise the caller sends the error.
func (sc *sessionControl) open(e *message.Envelope) *refusal.Error {
	c := sc.client
	from, err := address.Parse(e.From)
	if err != nil {
		return refusal.New(400, "from: "+err.Error())
	}
	runtime := from
	token := ""
	if e.Type == message.ReOpen {
		c.returning.Store(true)
		runtime = from.Entity()
		token = from.String()[len(runtime.String()):]
	}
	if !runtime.IsRuntime() {
		return refusal.New(400, "from: expected a runtime URL")
	}
	var body openBody
	if len(e.Body) > 0 {
		if err := json.Unmarshal(e.Body, &body); err != nil {
			return refusal.WrongField(err)
		}
	}
	if s := c.session.Load(); s != nil && s.route.url != runtime {
		return refusal.New(403, "from: this socket has opened "+s.route.url.String())
	}
	if err := checkPrekey(body.Prekey); err != nil {
		return err
	}
	if body.Heartbeat {
		c.socket.enableHeartbeats()
	}
	c.progress.enable(body.Announce, body.Marks)
	signed := body.Key != "" || body.Signature != ""
	// Other clients speak reTHINK's protocol, which has no number.
	if signed && c.usesFrames && protocol.Claimed(body.Protocol, body.Recheck) < protocol.Oldest {
		return errOldClient
	}
	sc.awaitTurn()
	if signed {
		if err := sc.verify(body, runtime); err != nil {
			return err
		}
	}
	if s := c.session.Load(); s != nil && e.Type == message.Open && s.route.client.Load() == c {
		// A repeated open on the same socket leaves the session and its login unchanged.
		c.answer(e, sc.openedBody(runtime, s.token))
		return nil
	}
	if !signed && address.IsRuntimeID(runtime.ID()) { // the ID is a key fingerprint, so it needs a signature
		if e.Type == message.Open && c.node.routes.connected(runtime) {
			return errOpenAlready
		}
		return errUnsigned
	}
	login, err := c.node.config.Auth.Open(runtime, body.Token, sc.remote)
	if err != nil {
		sc.refuseLogin(e, err)
		return nil
	}
	var refused *refusal.Error
	request := &openRequest{c, replyFields(e), runtime, login, body.Prekey, signed}
	if e.Type == message.ReOpen {
		refused = c.node.routes.reopen(request, token)
	}
	if e.Type == message.Open || refused != nil && refused != errOldClient && body.OrOpen {
		refused = c.node.routes.open(request)
	}
	if refused != nil {
		login.Close()
		return refused
	}
	sc.verified = nil
	if body.Echoes && c.usesFrames {
		c.out.pace((*pacer).useEchoes)
	}
	c.node.registry.Review(runtime, login) // entries from an earlier login may not be allowed for this one
	return nil
}

// awaitTurn waits until the node has time for this socket's first login. The node's own runtimes do not wait.
func (sc *sessionControl) awaitTurn() {
	if sc.admitted || sc.client.socket.inProcess() {
		return
	}
	sc.admitted = true
	sc.pending.SetBusy(true)
	sc.client.node.admission.awaitLogin()
	sc.pending.SetBusy(false)
}

var (
	errOpenAlready = refusal.New(409, "this runtime is already open; taking it over needs a signature")
	errUnsigned    = refusal.New(401, "signature: missing")
	errNewerSocket = &refusal.Error{Code: 503, Name: "unavailable", Desc: "this runtime has logged in on a newer socket"}
)

// verify checks that the open is signed by the runtime's key, over this socket's nonce.
func (sc *sessionControl) verify(b openBody, runtime address.Address) *refusal.Error {
	proof := identity.Proof{Key: b.Key, Signature: b.Signature, Nonce: b.Nonce}
	if sc.verified != nil && *sc.verified == (verifiedProof{proof, runtime}) {
		return nil
	}
	err := identity.VerifyOpen(proof, sc.nonce, runtime, sc.client.node.config.Domain)
	switch {
	case err == nil:
		sc.verified = &verifiedProof{proof, runtime}
		return nil
	case errors.Is(err, identity.ErrOtherNonce), errors.Is(err, identity.ErrSignature):
		return refusal.New(401, err.Error())
	case errors.Is(err, identity.ErrOtherKey):
		return refusal.New(403, err.Error())
	}
	return refusal.New(400, err.Error())
}

// close ends the session, removes the runtime's registry entries, and closes the socket. Only a failed close gets a
// response.
func (sc *sessionControl) close(e *message.Envelope) *refusal.Error {
	c := sc.client
	s := c.session.Load()
	if s == nil {
		return refusal.New(403, "from: no runtime is open on this socket")
	}
	from, err := address.Parse(e.From)
	if err != nil {
		return refusal.New(400, "from: "+err.Error())
	}
	if !from.Within(s.route.url) {
		return refusal.New(403, "from: this socket has opened "+s.route.url.String())
	}
	if n := c.node; n.routes.close(s.route, c) {
		s.end()
		c.requests.wait()
		if !n.clustered() || !c.internal.Load() { // a cluster's services keep their names for the next queue owner
			n.registry.RemoveAll(s.route.url)
		}
	}
	c.socket.closeWith(closeByClient, "closed by client")
	return nil
}

// openedBody returns the body of the response to an open, or to a re-open if token is empty.
func (sc *sessionControl) openedBody(runtime address.Address, token string) []byte {
	c := sc.client
	b := []byte(`{"code":200`)
	if token != "" {
		b = message.AppendString(append(b, `,"runtimeToken":`...), token)
	}
	b = message.AppendString(append(b, `,"domain":`...), c.node.config.Domain)
	return append(c.settings.appendICE(c.settings.appendLimits(sc.appendLogin(b)), runtime), '}')
}

// loginRefusal converts an error of package auth to a protocol error (docs/internals/protocol.md, Login).
func loginRefusal(err error) *refusal.Error {
	r := &refusal.Error{Code: 503, Name: "unavailable", Desc: err.Error()}
	switch _, limited := errors.AsType[*auth.LimitError](err); {
	case limited:
		r.Code = 429
		r.Name = "limit"
	case errors.Is(err, auth.ErrLoginRequired):
		r.Code = 401
		r.Name = "login-required"
	case errors.Is(err, auth.ErrExpired):
		r.Code = 401
		r.Name = "token-expired"
	case errors.Is(err, auth.ErrRevoked):
		r.Code = 403
		r.Name = "user-revoked"
	case errors.Is(err, auth.ErrUserChanged):
		r.Code = 403
		r.Name = "user-changed"
	case errors.Is(err, auth.ErrDenied):
		r.Code = 401
		r.Name = "token-invalid"
	}
	return r
}

// refuseLogin answers an open with a login error and closes the socket.
func (sc *sessionControl) refuseLogin(e *message.Envelope, err error) {
	sc.client.answerStatus(e, loginRefusal(err))
	code := websocket.StatusTryAgainLater
	if errors.Is(err, auth.ErrDenied) {
		code = closeLogin
	}
	sc.client.socket.closeWith(code, err.Error())
}

// appendLogin appends the JSON members that tell a client its user, the claim that has it, and when its token expires.
func (sc *sessionControl) appendLogin(b []byte) []byte {
	b = sc.client.user().append(b)
	if claim := sc.client.node.config.Auth.UserClaim(); claim != "" {
		b = message.AppendString(append(b, `,"userClaim":`...), claim)
	}
	if expires := sc.client.login.Load().Expires(); !expires.IsZero() {
		b = strconv.AppendInt(append(b, `,"tokenExpires":`...), max(1, time.Until(expires).Milliseconds()), 10)
	}
	return b
}

// refresh replaces the login token of an open socket.
func (sc *sessionControl) refresh(e *message.Envelope) *refusal.Error {
	c := sc.client
	var body openBody
	if json.Unmarshal(e.Body, &body) != nil || body.Token == "" {
		return refusal.New(400, "body.token: expected a token")
	}
	login := c.login.Load()
	if login == nil {
		return refusal.New(403, "from: no runtime is open on this socket")
	}
	request := replyFields(e)
	sc.refreshes.add(len(body.Token), func() {
		if err := login.Refresh(body.Token); err != nil {
			c.answerStatus(&request, loginRefusal(err))
			return
		}
		c.node.routes.announceLogin(c.session.Load().route)
		c.answer(&request, append(sc.appendLogin([]byte(`{"code":200`)), '}'))
	})
	return nil
}

// wait blocks until all token refreshes have been answered.
func (sc *sessionControl) wait() { sc.refreshes.wait() }

// countPendingLogin counts the socket against the limit on pending logins for its network address, until the client
// logs in or done is called.
func (sc *sessionControl) countPendingLogin() (done func()) {
	sc.pending, _ = sc.client.node.config.Auth.AwaitLogin(destinations.Native, sc.remote, func() {
		sc.client.socket.closeWith(websocket.StatusTryAgainLater, auth.ErrTooManyPending.Error())
	})
	return sc.pending.Done
}
