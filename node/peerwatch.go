package node

import (
	"encoding/json"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

const (
	// maxWatches bounds the watches of one client. It is well above the number of direct connections that a runtime
	// keeps.
	maxWatches = 1024
	// returnTime is how long a peer without a usable login or permit has to reconnect. It is shorter than the
	// receiver's own timeout for a confirmation.
	returnTime = 3 * time.Second
	// watchOverhead estimates the bytes of a watch with a restored login, excluding the permit.
	watchOverhead = 1024
)

// peerWatches tells each client whether the peers of its direct connections may still send to it
// (docs/internals/protocol.md, Direct peers). A client subscribes to its peers again on each new socket, so the answers
// do not depend on state that the node could lose.
type peerWatches struct {
	node *Node

	mu         sync.Locker // routeTable.mu
	byPeer     map[address.Address]map[*client]*watch
	byReceiver map[*client]map[address.Address]*watch
}

// A watch is one client's subscription to the authorization of one peer. Its permit is an encrypted copy of the claims
// of the peer's token, from which the node can restore the login while the peer has no session.
type watch struct {
	receiver *client
	peer     address.Address
	user     *string // the peer's user according to the receiver; if the receiver named none, nil until confirm
	permit   string  // the peer's latest permit
	cost     int     // bytes charged to the budget

	restored  *auth.Login // restored from permit while the peer has no session
	stopTimer func() bool // set while awaitReturn waits for the peer
	confirmed *confirmation
}

// A confirmation holds the values that were last sent to the receiver.
type confirmation struct {
	permit, info string
	expires      time.Time
}

func newPeerWatches(n *Node) *peerWatches {
	return &peerWatches{
		node:       n,
		mu:         n.routes.locker(),
		byPeer:     map[address.Address]map[*client]*watch{},
		byReceiver: map[*client]map[address.Address]*watch{},
	}
}

// request handles a subscribe or unsubscribe to mn:/session. Only a malformed one gets a response.
func (p *peerWatches) request(c *client, e *message.Envelope) *refusal.Error {
	if c.session.Load() == nil {
		return refusal.New(400, "type: expected open or re-open first")
	}
	var body struct {
		Peer   string  `json:"peer"`
		User   *string `json:"user"`
		Permit string  `json:"permit"`
	}
	if err := json.Unmarshal(e.Body, &body); err != nil {
		return refusal.WrongField(err)
	}
	peer, err := address.Parse(body.Peer)
	if err != nil || !peer.IsRuntime() {
		return refusal.New(400, "body.peer: expected a runtime URL")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if old := p.byReceiver[c][peer]; old != nil {
		p.remove(old)
	}
	if e.Type == message.Subscribe {
		cost := watchOverhead + 2*len(e.Body)
		p.add(&watch{receiver: c, peer: peer, user: body.User, permit: body.Permit, cost: cost})
	}
	return nil
}

// add registers and evaluates a watch. If maxWatches or the budget is exceeded, the receiver is told to close the
// direct connection, and the peer falls back to the relay. mu is held.
func (p *peerWatches) add(w *watch) {
	held := len(p.byReceiver[w.receiver])
	if held >= maxWatches {
		w.receiver.closeDirect(w.peer)
		return
	}
	if err := p.node.config.Budget.Reserve(budget.Clients, w.cost, held*w.cost); err != nil {
		w.receiver.closeDirect(w.peer)
		return
	}
	if held == 0 {
		p.byReceiver[w.receiver] = map[address.Address]*watch{}
	}
	if p.byPeer[w.peer] == nil {
		p.byPeer[w.peer] = map[*client]*watch{}
	}
	p.byReceiver[w.receiver][w.peer] = w
	p.byPeer[w.peer][w.receiver] = w
	p.judge(w)
}

// remove ends a watch. mu is held.
func (p *peerWatches) remove(w *watch) {
	w.closeRestored()
	w.cancelTimer()
	p.node.config.Budget.Release(budget.Clients, w.cost)
	delete(p.byPeer[w.peer], w.receiver)
	if len(p.byPeer[w.peer]) == 0 {
		delete(p.byPeer, w.peer)
	}
	delete(p.byReceiver[w.receiver], w.peer)
	if len(p.byReceiver[w.receiver]) == 0 {
		delete(p.byReceiver, w.receiver)
	}
}

// release ends the watches of a socket that has ended.
func (p *peerWatches) release(c *client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.byReceiver[c] {
		p.remove(w)
	}
}

// review re-evaluates the watches whose peer or receiver is r, after its login or session has changed. mu is held.
func (p *peerWatches) review(r *route) {
	for _, w := range p.byPeer[r.url] {
		p.judge(w)
	}
	for _, w := range p.byReceiver[r.client.Load()] {
		p.judge(w)
	}
}

// reviewAll re-evaluates every watch after the rules have changed.
func (p *peerWatches) reviewAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, watches := range p.byReceiver {
		for _, w := range watches {
			p.judge(w)
		}
	}
}

// judge evaluates whether the peer may send to the receiver, and tells the receiver of any change. mu is held.
func (p *peerWatches) judge(w *watch) {
	if p.node.tasks.stopped() {
		return
	}
	login, err := p.loginOf(w)
	switch {
	case errors.Is(err, auth.ErrRevoked):
		p.refuse(w)
	case err != nil:
		p.awaitReturn(w)
	case login.Denied(), !w.receiver.login.Load().MayMessage(login):
		p.refuse(w)
	default:
		w.confirm(login)
	}
}

// loginOf returns the peer's current login, or else one restored from its permit. auth.ErrRevoked means that the peer
// must be refused; after any other error the peer may still reconnect. mu is held.
func (p *peerWatches) loginOf(w *watch) (*auth.Login, error) {
	login, inForce := p.node.routes.lastLogin(w.peer)
	if login != nil {
		if login.Denied() || !w.matchesUser(login) {
			return nil, auth.ErrRevoked
		}
		permit := login.Permit()
		if inForce || permit != w.permit {
			w.closeRestored()
		}
		w.permit = permit
	}
	if inForce {
		return login, nil
	}
	if w.restored != nil {
		return w.restored, nil
	}
	restored, err := p.node.config.Auth.Restore(w.peer, w.permit)
	if err != nil {
		return nil, err
	}
	if !w.matchesUser(restored) { // the peer had a token, and the receiver has no permit for it
		restored.Close()
		return nil, auth.ErrLoginRequired
	}
	w.restored = restored
	restored.OnEnd(func(error) { p.ifWatched(w, p.judge) })
	return restored, nil
}

// awaitReturn refuses the peer unless it reconnects within returnTime, possibly with a newer token. mu is held.
func (p *peerWatches) awaitReturn(w *watch) {
	if w.stopTimer != nil {
		return
	}
	w.stopTimer = p.node.tasks.after(returnTime, func() {
		p.ifWatched(w, func(w *watch) {
			if w.stopTimer != nil {
				p.refuse(w)
			}
		})
	})
}

// ifWatched calls do with mu held, unless the watch has ended.
func (p *peerWatches) ifWatched(w *watch, do func(*watch)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byReceiver[w.receiver][w.peer] == w {
		do(w)
	}
}

// refuse tells the receiver to close the direct connection, and ends the watch. mu is held.
func (p *peerWatches) refuse(w *watch) {
	w.receiver.closeDirect(w.peer)
	p.remove(w)
}

func (w *watch) matchesUser(login *auth.Login) bool {
	return w.user == nil || *w.user == login.User().ID()
}

// confirm tells the receiver that the peer may send, unless nothing has changed since the last confirmation.
func (w *watch) confirm(login *auth.Login) {
	w.cancelTimer()
	w.user = new(login.User().ID())
	expires := login.Expires()
	info := login.User().Details()
	if last := w.confirmed; last != nil && last.permit == w.permit && last.info == info && last.expires.Equal(expires) {
		return
	}
	w.confirmed = &confirmation{permit: w.permit, info: info, expires: expires}
	body := message.AppendString([]byte(`{"permitted":`), w.peer.String())
	body = appendInfo(message.AppendString(append(body, `,"permit":`...), w.permit), info)
	if !expires.IsZero() {
		remaining := max(1, time.Until(expires).Milliseconds())
		body = strconv.AppendInt(append(body, `,"expires":`...), remaining, 10)
	}
	w.receiver.update(body)
}

func (w *watch) closeRestored() {
	if w.restored != nil {
		w.restored.Close()
		w.restored = nil
	}
}

func (w *watch) cancelTimer() {
	if w.stopTimer != nil {
		w.stopTimer()
		w.stopTimer = nil
	}
}
