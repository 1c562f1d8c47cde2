package queues

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/runtime/message"
)

// maxQuickReply is the largest body that stays in the lane of the acknowledgements on any link.
// web/src/layers/queues/replies.ts has the same value.
const maxQuickReply = 1024

// Replies sends the answers to one message. A handler's last reply carries the job's acknowledgement.
type Replies struct {
	client *Client

	mu       sync.Mutex
	running  bool        // the message's handler has yet to return
	held     *quickReply // waits for that return, until another goroutine gets to run
	answered bool
	failure  error // of a reply that no further attempt could send
}

// A quickReply is a small reply that needs no permission. It does not wait for the node, because the job's
// acknowledgement cannot overtake it.
type quickReply struct {
	request
	body []byte
}

// Replies returns the Replies for a message that no handler has.
func (cl *Client) Replies() *Replies { return &Replies{client: cl} }

// Send sends an answer. If the node refuses a quickReply, that is a warning.
func (rs *Replies) Send(answer *message.DestinationRequest, body []byte) error {
	cl := rs.client
	r := request{DestinationRequest: answer, Reply: strings.HasPrefix(answer.At, "temp-")}
	if !r.Reply || len(body) > maxQuickReply || !cl.port.Node().Connected {
		answer.ID = rand.Text()
		_, err := cl.ask(cl.port.Context(), r, body)
		return err
	}
	closed := false
	cl.work.Update(func() {
		closed = cl.closed
		if !closed {
			cl.acks++
		}
	})
	if closed {
		return &layer.Error{Code: layer.Closed, To: r.At}
	}
	if !rs.isRunning() {
		cl.heldReplies.release()
	}
	r.Posted = true
	r.Wait = layer.DefaultTimeout.Milliseconds()
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.postHeld()
	rs.held = &quickReply{r, bytes.Clone(body)}
	if rs.running {
		cl.heldReplies.add(rs)
		go rs.release()
	} else {
		rs.postHeld()
	}
	return nil
}

// Note records the result of a reply, which may have failed before Send.
func (rs *Replies) Note(err error) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.answered = rs.answered || err == nil
	if err != nil && isFinal(layer.ErrorOf(err)) {
		rs.failure = err
	}
}

// isFinal reports whether the same reply would fail again. A storage quota is the caller's if its queue is temporary.
func isFinal(e *layer.Error) bool {
	return e.Code == layer.TooBig || e.Code == layer.UnsupportedPayload || e.Code == layer.BadOption ||
		e.Reason == "bad-request" || e.Reason == "storage-limit" && strings.HasPrefix(e.To, "temp-")
}

func (rs *Replies) isRunning() bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.running
}

func (rs *Replies) release() {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.postHeld()
	rs.client.heldReplies.remove(rs)
}

// heldReplies has the Replies that may hold a reply, which a later send must not overtake.
type heldReplies struct {
	mu  sync.Mutex // taken after Replies.mu
	all []*Replies
}

func (h *heldReplies) add(rs *Replies) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all = append(h.all, rs)
}

func (h *heldReplies) remove(rs *Replies) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all = slices.DeleteFunc(h.all, func(other *Replies) bool { return other == rs })
}

func (h *heldReplies) release() {
	h.mu.Lock()
	all := slices.Clone(h.all)
	h.mu.Unlock()
	for _, rs := range all {
		rs.release()
	}
}

// postHeld needs mu.
func (rs *Replies) postHeld() {
	if reply := rs.held; reply != nil {
		rs.held = nil
		m := rs.client.encode(reply.request, reply.body)
		m.Lazy = rs.running
		rs.client.acknowledge(m, func() {})
	}
}

// end follows the handler's return, and completes the job's outcome. It returns the reply that is to carry an accept,
// if there is one; that reply counts in Client.acks. rs may be nil.
func (rs *Replies) end(outcome *message.DestinationRequest, byReceipt bool) *quickReply {
	if rs == nil {
		return nil
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.running = false
	if rs.failure != nil && !rs.answered && !outcome.Final {
		outcome.Reason = reasonOf(rs.failure)
		outcome.Final = outcome.Do == "return"
	}
	reply := rs.held
	if reply == nil || byReceipt || outcome.Do != "accept" {
		rs.postHeld()
		return nil
	}
	rs.held = nil
	reply.To, reply.Delivery = outcome.To, outcome.Delivery
	return reply
}

// reasonOf returns what a dead letter or a caller is told of a failure.
func reasonOf(err error) string { return fmt.Sprintf("%.256v", err) }

// warnOfRefusal handles the node's notice that it has refused a quickReply.
func (cl *Client) warnOfRefusal(m *layer.Incoming) {
	var refusal message.DestinationAnswer
	if m.From != cl.service() || json.Unmarshal(m.Body, &refusal) != nil {
		return
	}
	cause := &layer.Error{Code: layer.Refused, Reason: refusal.Reason, To: refusal.At, Err: errors.New(refusal.Text)}
	cl.port.Warn(fmt.Errorf("a reply is lost: %w", cause))
}
