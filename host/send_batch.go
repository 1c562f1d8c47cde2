package host

import (
	"context"

	"github.com/hyroute/hyroute/internal/sendbatch"
	"github.com/hyroute/hyroute/runtime/message"
)

// sendBatch sends the values of a batch in one request.
func (d destination) sendBatch(ctx context.Context, batch *sendbatch.Batch) error {
	if batch.SendID != "" {
		return d.sendPart(ctx, batch.Values[0], batch.SendID)
	}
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
	batch.ID = request.ID
	return publicError(err)
}

// sendPart sends one value of a batch in a plain send with the given ID.
func (d destination) sendPart(ctx context.Context, value any, id string) error {
	request, body, err := d.encode(value, Properties{})
	if err != nil {
		return err
	}
	request.ID = id
	_, err = d.runtime.layers.queues.Ask(ctx, request, body)
	return publicError(err)
}
