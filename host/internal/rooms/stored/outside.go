package stored

import (
	"fmt"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/roomwire"
)

// AppendFromOutside adds an entry to the log of a room that the runtime has not joined. It tries until the node has
// stored or refused the entry, or room.Alive ends.
func AppendFromOutside(room Room, v Value) error {
	if len(v.Body) > roomwire.MaxLogEntry {
		err := fmt.Errorf("the entry has %d bytes; the limit is 8 MiB", len(v.Body))
		return &layer.Error{Code: layer.TooBig, To: room.Label, Err: err}
	}
	endpoint, err := room.Port.Open(room.ID)
	if err != nil {
		return err
	}
	defer endpoint.Close()
	s := newService(&room, endpoint.Address())
	s.info.Store(&roomwire.LogSummary{}) // so that it waits for a node that is starting
	defer room.Port.Watch(func(change layer.Change) {
		if change.NeedsCheck() {
			s.inFlight.repeatAll()
		}
	})()
	q := roomwire.LogRequest{Do: roomwire.LogAppend, Outside: true, Writer: randomID(), First: 1}
	_, _, err = s.call(room.Alive, q, roomwire.AppendSized(nil, v.content()))
	return err
}
