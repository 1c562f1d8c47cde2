package node

import (
	"bytes"
	"strconv"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/runtime/address"
)

// mayHearOf reports whether the messaging rules let a client learn anything of a runtime. party is from
// auth.Login.Party, and stands in for the runtime's login if this node does not know that.
func (n *Node) mayHearOf(client *auth.Login, runtime address.Address, party string) bool {
	if !n.config.Auth.RestrictsMessaging() {
		return true
	}
	r, _, _ := n.routes.locate(runtime)
	if r == nil {
		return client.MayMessageParty(party)
	}
	if login := r.sharedLogin.Load(); login != nil {
		return client.MayMessage(login)
	}
	return r.isInternal() || client.MayMessageParty(party)
}

// markNotice marks a notice of the registry as if the entry's owner had published it.
func (n *Node) markNotice(about *engine.Entry, notice []byte) []byte {
	if !n.config.Auth.RestrictsMessaging() {
		return notice
	}
	mark := strconv.AppendQuote([]byte(senderMark), about.Runtime.String())
	mark = append(append(mark, ' '), about.Party...)
	return append(append(mark, '\n', ','), notice[1:]...)
}

// readMark parses what follows senderMark. Only the mark of a notice has a party.
func readMark(mark []byte) (sender address.Address, party string) {
	quoted, _ := strconv.QuotedPrefix(string(mark))
	url, _ := strconv.Unquote(quoted)
	sender, _ = address.Parse(url)
	return sender, string(bytes.TrimSpace(mark[len(quoted):]))
}
