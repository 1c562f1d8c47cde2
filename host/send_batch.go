package host

import (
	"context"

	"github.com/hyroute/hyroute/internal/sendbatch"
	"github.com/hyroute/hyroute/runtime/message"
)

// sendBatch sends the values of a batch in one request.
func (d destination) sendBatch(ctx context.Context, batch *sendbatch.Batch) error {
	request := &message.DestinationRequest{At: d.name.String()}
	var parts []byte
	for _, value := range batch.Values {
		send, body, err := d.encode(value, Properties{})
		if err != nil {
			return err
		}
		request.ContentType = send.ContentType
		parts = sendbatch.Append(parts, sendbatch.Part{Text: send.Text, Body: body})
	}
	var err error
	batch.Confirmed, err = d.runtime.layers.queues.SendBatch(ctx, request, parts)
	return publicError(err)
}
