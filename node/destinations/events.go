package destinations

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

// Events is the events section of the configuration (docs/backends.md). The zero value publishes none.
type Events struct {
	Publish       []string      `yaml:"publish"`       // any of users, rooms, members and logs
	Grace         time.Duration `yaml:"grace"`         // how long a user or member may be absent; default: 5 s
	RecoveryGrace time.Duration `yaml:"recoveryGrace"` // replaces Grace when a node starts or stops; default: 30 s
	LogInterval   time.Duration `yaml:"logInterval"`   // minimum time between the events of one log; default: 1 s
}

// eventTypes has the types of event for each value of Events.Publish.
var eventTypes = map[string][]string{
	"users":   {"user.online", "user.offline"},
	"rooms":   {"room.occupied", "room.vacated"},
	"members": {"member.joined", "member.left"},
	"logs":    {"log.changed", "log.deleted"},
}

// WithDefaults fills in the durations that are zero.
func (e Events) WithDefaults() Events {
	e.Grace = cmp.Or(e.Grace, 5*time.Second)
	e.RecoveryGrace = cmp.Or(e.RecoveryGrace, 30*time.Second)
	e.LogInterval = cmp.Or(e.LogInterval, time.Second)
	return e
}

// Publishes reports whether events of a type, such as user.online, are published.
func (e Events) Publishes(eventType string) bool { return slices.Contains(e.types(), eventType) }

// Equal reports whether two configurations have the same effect.
func (e Events) Equal(other Events) bool {
	a, b := e.WithDefaults(), other.WithDefaults()
	return slices.Equal(a.types(), b.types()) &&
		a.Grace == b.Grace && a.RecoveryGrace == b.RecoveryGrace && a.LogInterval == b.LogInterval
}

func (e Events) types() (all []string) {
	for _, group := range e.Publish {
		all = append(all, eventTypes[strings.ToLower(group)]...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// EventTopic returns the topic for a type of event, such as user.online.
func EventTopic(eventType string, s address.Syntax) address.Destination {
	return Topic(strings.ReplaceAll("$SYS.events."+eventType, ".", string(s.Separator)))
}

func isEventTopic(name string, s address.Syntax) bool { return s.HiddenWords(name) > 1 }

func (c *Config) checkEvents() error {
	const groups = "users, rooms, members or logs"
	e := c.Events
	if len(e.Publish) == 0 && (c.Line("events") > 0 || !e.Equal(Events{})) {
		return c.locate(configError("CONFIG_EVENTS_INVALID", "events", "publish must list at least one of "+groups),
			"events")
	}
	for _, group := range e.Publish {
		if eventTypes[strings.ToLower(group)] == nil {
			err := configError("CONFIG_EVENTS_INVALID", "events", "publish takes "+groups+", got %q", group)
			return c.locate(err, "events.publish")
		}
	}
	for key, d := range map[string]time.Duration{
		"grace": e.Grace, "recoveryGrace": e.RecoveryGrace, "logInterval": e.LogInterval,
	} {
		if d < 0 || d == 0 && c.Line("events."+key) > 0 {
			err := configError("CONFIG_LIMIT_INVALID", "events", "%s must be positive; leave it out for the default",
				key)
			return c.locate(err, "events.%s", key)
		}
	}
	return nil
}
