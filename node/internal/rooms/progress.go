package rooms

import (
	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/node/internal/fanout"
	"github.com/hyroute/hyroute/runtime/address"
)

// progressOf describes a runtime's latest socket. hub may be nil.
func progressOf(hub *fanout.Hub, runtime address.Address) pacing.Progress {
	if hub == nil {
		return pacing.Unmeasured
	}
	gauge, _ := hub.Gauge(runtime)
	return gauge.Load()
}
