package destinations

import (
	"github.com/hyroute/hyroute/internal/mqttspelling"
	"github.com/hyroute/hyroute/runtime/address"
)

// SpellingWarning returns a warning if a topic is written as in MQTT, and so means another one.
// Otherwise it returns "".
func (r *Resolver) SpellingWarning(d address.Destination) string {
	if r.Syntax() != address.DefaultSyntax {
		return ""
	}
	return mqttspelling.Warning(d)
}

type misspelling struct {
	transport string
	use       Use
}

// logSpelling is the only way to warn the users of protocols that have no warnings.
func (r *Resolver) logSpelling(request *Request, d address.Destination) {
	warning := r.SpellingWarning(d)
	if warning == "" || r.Logger == nil || request.Transport == MQTT {
		return
	}
	_, logged := r.misspelt.LoadOrStore(misspelling{request.Transport, request.Use}, nil)
	if !logged {
		r.Logger.Warn(warning, "protocol", request.Transport)
	}
}
