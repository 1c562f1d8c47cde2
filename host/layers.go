package host

import (
	"errors"
	"sync"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/host/internal/queues"
	"github.com/hyroute/hyroute/host/internal/rooms"
	"github.com/hyroute/hyroute/host/internal/streams"
	"github.com/hyroute/hyroute/runtime/message"
)

// layers holds the features that are built on a runtime's sessions: queues, rooms and streams. The loop and the saved
// state treat them all alike, as a layer.Layer.
type layers struct {
	port   *port
	all    []layer.Layer
	queues *queues.Client
	rooms  *rooms.Client

	// close flushes the layers and has them notify the node and their peers. It runs only once. Its error says what was
	// not delivered.
	close func() error
}

func newLayers(r *Runtime) *layers {
	ls := &layers{port: newPort(r)}
	ls.queues = queues.New(ls.port)
	ls.rooms = rooms.New(ls.port)
	r.streams = streams.New(ls.port, publicError)
	ls.all = []layer.Layer{ls.queues, ls.rooms, r.streams}
	ls.close = sync.OnceValue(func() error {
		errs := layer.Close(ls.port, ls.all...)
		for i, err := range errs {
			errs[i] = publicError(err)
		}
		return errors.Join(errs...)
	})
	return ls
}

// owner returns the layer that a message belongs to, or nil for a message of the application.
func (ls *layers) owner(from, to string, c *message.Content) layer.Layer {
	h := layer.Header{From: from, To: to}
	if isControl(c) {
		h.Control = c.Code
	}
	for _, l := range ls.all {
		if l.Owns(h) {
			return l
		}
	}
	return nil
}

func (ls *layers) stop() {
	for _, l := range ls.all {
		l.Stop(&layer.Error{Code: layer.Closed})
	}
}

// isControl reports whether a message is a control packet, which is a response with ID 0. Control packets bypass
// waiting messages. A runtime acknowledges and ignores those that it does not know.
func isControl(c *message.Content) bool { return c.Response && c.ID == 0 }
