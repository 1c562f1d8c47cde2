package queues

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/runtime/message"
)

// maxQuickReply is the largest body that stays in the lane of the acknowledgements on any link.
// web/src/layers/queues/destination-service.ts has the same value.
const maxQuickReply = 1024

// Reply sends an answer. It is no error if the caller's temporary queue is gone. Reply does not wait for the node if
// the answer is small and needs no permission, because the job's acknowledgement cannot overtake it.
func (cl *Client) Reply(answer *message.DestinationRequest, body []byte) error {
	ctx := cl.port.Context()
	answer.ID = rand.Text()
	r := request{DestinationRequest: answer, Reply: strings.HasPrefix(answer.At, "temp-")}
	if r.Reply && len(body) <= maxQuickReply && cl.port.Node().Connected {
		return cl.postReply(ctx, r, body)
	}
	_, err := cl.ask(ctx, r, body)
	if r.Reply && callerIsGone(err) {
		return nil
	}
	return err
}

// postReply returns once the answer has its place in the session. A failure becomes a warning.
func (cl *Client) postReply(ctx context.Context, r request, body []byte) error {
	closed := false
	cl.work.Update(func() {
		closed = cl.closed
		if !closed {
			cl.requests++
		}
	})
	if closed {
		return &layer.Error{Code: layer.Closed, To: r.At}
	}
	ctx, cancel := cl.port.WithDeadline(ctx)
	r.Wait = cl.waitOf(ctx, r.DestinationRequest)
	wait := cl.port.Request(ctx, cl.encode(r, body))
	go func() {
		defer cancel()
		defer cl.work.Update(func() { cl.requests-- })
		_, err := wait()
		if failed := layer.ErrorOf(err); failed.Answer != nil {
			err = explain(r.DestinationRequest, *failed)
		} else if err != nil && ctx.Err() == nil {
			_, err = cl.ask(ctx, r, body) // the ID lets the node recognize a repeat
		}
		if err != nil && !callerIsGone(err) {
			cl.port.Warn(fmt.Errorf("a reply may be lost: %w", err))
		}
	}()
	return nil
}

func callerIsGone(err error) bool { return layer.ErrorOf(err).Reason == "not-found" }
