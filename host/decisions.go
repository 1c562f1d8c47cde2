package host

import (
	"context"
	"errors"
	"time"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/delivery"
	"github.com/hyroute/hyroute/runtime/address"
)

// A Decision records when a pair of addresses got its first route, or a different one.
type Decision struct {
	At time.Time `json:"at"`
	Routed
}

// explainEndpoint names the endpoint, below the runtime's URL, that answers ExplainFor.
const explainEndpoint = "explain"

// explainRequest is the request that ExplainFor sends, signed with the key of the runtime that is asked.
type explainRequest struct {
	To        string `json:"to"`
	Signature string `json:"signature"`
}

// explainToOwner is the listener at explainEndpoint. It refuses requests that are not signed with this runtime's
// key.
func (r *Runtime) explainToOwner(m *Message) {
	if !m.WantsReply() {
		return
	}
	var request explainRequest
	asker, err := address.Parse(m.From)
	if err = errors.Join(err, m.JSON(&request)); err == nil {
		err = r.options.Key.VerifyQuestion(asker, request.To, request.Signature)
	}
	if err != nil {
		refusal := "explain requests must be signed with this runtime's key"
		m.ReplyDraft(403, Draft{Value: refusal, Internal: delivery.Options{Automatic: true}})
		return
	}
	ctx, stop := context.WithTimeout(context.Background(), defaultAnswerTimeout)
	defer stop()
	explanation, err := r.Explain(ctx, request.To)
	if err != nil {
		m.ReplyCode(400, err.Error())
		return
	}
	m.Reply(explanation)
}

// ExplainFor asks another runtime for its Explanation of a route, with its earlier decisions. owner is that runtime's
// Options.Key. Both runtimes must be connected to nodes of the same domain.
func (r *Runtime) ExplainFor(ctx context.Context, owner *identity.Key, to string) (Explanation, error) {
	there, err := owner.RuntimeURL(r.Domain())
	if err != nil {
		return Explanation{}, &Error{Code: BadAddress, Err: err}
	}
	request := explainRequest{to, owner.SignQuestion(r.own.at(), to)}
	answer, err := r.Request(ctx, there.Join(explainEndpoint).String(), request)
	if err != nil {
		return Explanation{}, err
	}
	var explanation Explanation
	return explanation, answer.JSON(&explanation)
}
