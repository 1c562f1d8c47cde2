// Package servicestest lets tests run a service without a node.
package servicestest

import (
	"time"

	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/runtime/address"
)

// NoNode is a services.Node that knows no client, and never lags.
type NoNode struct{}

// Prekey implements services.Node.
func (NoNode) Prekey(address.Address) (string, bool) { return "", false }

// Progress implements services.Node.
func (NoNode) Progress(address.Address) pacing.Progress { return pacing.Unmeasured }

// WatchConnections implements services.Node.
func (NoNode) WatchConnections(func(address.Address, bool)) func() { return func() {} }

// Recheck implements services.Node.
func (NoNode) Recheck(address.Address) {}

// GraceExtension implements services.Node.
func (NoNode) GraceExtension(time.Time) time.Duration { return 0 }

// Excuses implements services.Node.
func (NoNode) Excuses() *lag.Excuses { return nil }
