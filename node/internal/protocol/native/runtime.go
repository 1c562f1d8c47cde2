package native

import (
	"github.com/hyroute/hyroute/node/internal/services"
	"github.com/hyroute/hyroute/runtime/address"
)

// Runtime is what the service needs of its runtime.
type Runtime interface {
	// Send sends bytes to an address of a client, in the order of the calls, and does not wait. A message that the
	// client's listeners do not accept blocks only its own lane. If the message cannot be delivered, lost is called
	// from another goroutine.
	Send(to, lane string, value []byte, lost func(error))
}

// A TrackingRuntime is a Runtime that also reports when it has finished with a message. That lets the service charge
// the runtime's copies of deliveries to the memory budget.
type TrackingRuntime interface {
	// SendTracked is Runtime.Send, but calls done in every case: with nil if the message was delivered.
	SendTracked(to, lane string, value []byte, done func(error))
}

// adapt returns a node's own runtime as it is, and wraps any other.
func adapt(r Runtime) services.Runtime {
	switch r := r.(type) {
	case services.Runtime:
		return r
	case TrackingRuntime:
		return foreignRuntime{send: r.SendTracked, tracks: true}
	}
	// Not r.Send itself, which would panic here in a service without a Runtime that never delivers.
	return foreignRuntime{send: func(to, lane string, value []byte, lost func(error)) { r.Send(to, lane, value, lost) }}
}

// A foreignRuntime is a Runtime that is not part of a node. It implements services.Runtime.
type foreignRuntime struct {
	services.NoNode
	send   func(to, lane string, value []byte, done func(error))
	tracks bool
}

func (r foreignRuntime) Deliver(d services.Delivery) { r.send(d.Spelling, d.Lane, d.Value, d.Done) }

func (r foreignRuntime) Tracks() bool { return r.tracks }

func (foreignRuntime) Absent(address.Address) bool { return false }
