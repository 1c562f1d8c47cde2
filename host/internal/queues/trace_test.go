package queues

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/host/internal/layer/layertest"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

func TestTraces(t *testing.T) {
	layertest.Replay(t, "../../../scenarios/layers/queues", func(port *layertest.Port) (layer.Layer, layertest.Call) {
		a := &application{port: port, client: New(port)}
		return a.client, a.call
	})
}

// application makes the calls of a trace.
type application struct {
	port     *layertest.Port
	client   *Client
	consumer atomic.Pointer[Consumer]
	handlers sync.Map // of chan error, by the text of the message
}

func (a *application) call(ctx context.Context, name string, with layertest.Fields) (any, error) {
	switch name {
	case "send":
		q := &message.DestinationRequest{Do: "send", At: with.Text("at")}
		q.Text = true
		return nil, a.client.Send(ctx, q, []byte(strings.Repeat(with.Text("text"), max(with.Int("times"), 1))))
	case "consume":
		at, err := address.Queue(with.Text("at"))
		if err != nil {
			if at, err = address.Topic(with.Text("at")); err != nil {
				return nil, err
			}
		}
		o := Options{Durable: with.Text("durable"), Selector: with.Text("selector"), Concurrency: with.Int("concurrency")}
		c, err := a.client.Consume(ctx, at, a.handle, o)
		a.consumer.Store(c)
		return nil, err
	case "finish":
		result, _ := a.handlers.Load(with.Text("text"))
		if with["fail"] == true {
			result.(chan error) <- errors.New("failed")
		}
		close(result.(chan error))
		return nil, nil
	case "cancel":
		return nil, a.consumer.Load().Close(ctx, with["forget"] == true)
	case "temporary":
		return a.client.Temporary(ctx)
	case "browse":
		var texts []string
		for m, err := range a.client.Browse(ctx, with.Text("at"), "") {
			if err != nil {
				return nil, err
			}
			texts = append(texts, string(m.Body))
		}
		return texts, nil
	}
	return nil, errors.New("unknown call")
}

func (a *application) handle(head *message.DestinationDelivery, body []byte, _ *Replies) error {
	result := make(chan error, 1)
	a.handlers.Store(string(body), result)
	a.port.Event("handle", layertest.Fields{"text": string(body), "redelivered": head.Redelivered})
	select {
	case err := <-result:
		return err
	case <-a.port.Context().Done():
		return nil
	}
}
