package node

import (
	"encoding/json"
	"strconv"

	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// Runtimes encrypt for each other with signed prekeys, which the node distributes. The node does not verify prekeys,
// because runtimes do not trust the node and verify the signatures themselves.

const maxPrekey = 256 // characters

func checkPrekey(prekey string) *refusal.Error {
	if len(prekey) > maxPrekey {
		return refusal.New(400, "body.prekey: longer than "+strconv.Itoa(maxPrekey)+" characters")
	}
	return nil
}

// prekeyRequest answers a read of a peer's prekey, or a create that replaces the client's own.
func (sc *sessionControl) prekeyRequest(e *message.Envelope) *refusal.Error {
	c := sc.client
	var body struct {
		Peer   string `json:"peer"`
		Prekey string `json:"prekey"`
	}
	if c.session.Load() == nil {
		return refusal.New(400, "type: expected open or re-open first")
	}
	if err := json.Unmarshal(e.Body, &body); err != nil {
		return refusal.WrongField(err)
	}
	if e.Type == message.Read {
		return sc.readPrekey(e, body.Peer)
	}
	if body.Prekey == "" {
		return refusal.New(400, "body.prekey: missing")
	}
	if err := checkPrekey(body.Prekey); err != nil {
		return err
	}
	c.node.routes.setPrekey(c, body.Prekey)
	c.answer(e, okBody)
	return nil
}

func (sc *sessionControl) readPrekey(e *message.Envelope, url string) *refusal.Error {
	c := sc.client
	peer, err := address.Parse(url)
	if err != nil || !peer.IsRuntime() {
		return refusal.New(400, "body.peer: expected a runtime URL")
	}
	r, _, _ := c.node.routes.locate(peer)
	if r == nil {
		r = &route{}
	}
	about := message.AppendString([]byte(`,"peer":`), url)
	switch prekey, connected := r.prekey(); {
	case !connected:
		c.answer(e, refusal.New(404, url+": not connected").Body(string(about)))
	case !c.mayMessage(r):
		c.answer(e, errMayNotMessage.Body(string(about)))
	default:
		c.answer(e, withPrekey(append(append([]byte(`{"code":200`), about...), '}'), prekey))
	}
	return nil
}

// withPrekey adds a prekey member to a non-empty JSON object. It overwrites body.
func withPrekey(body []byte, prekey string) []byte {
	return append(message.AppendString(append(body[:len(body)-1], `,"prekey":`...), prekey), '}')
}
