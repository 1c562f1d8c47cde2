package host

import (
	"errors"
	"strings"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

const publishRule = "a publish address, like every NAME/status, NAME/changes, NAME/registration and NAME/children/..."

var errPublishRequest = errors.New("this is " + publishRule + ", so its listeners cannot respond; use another path")

// checkPublication examines a message that is about to leave as plain JSON. It returns an error for a request that no
// listener can answer, and warns of a message that was most likely meant for the owner of an ordinary path.
func checkPublication(l *loop, p *posted, c *message.Content) error {
	to := p.event.To
	if to.Class() != address.Publish || p.path == Local {
		return nil
	}
	if c.Request && (c.Type == message.None || c.Type == message.Event) {
		return &Error{Code: UnsupportedAddress, To: to.String(), Err: errPublishRequest}
	}
	hasType := c.Type != message.None && !isControl(c)
	if !hasType && !p.reply && !ownsName(l, to) {
		warnOfPublishAddress(l, to)
	}
	return nil
}

// checkSubscription warns of a listener at a publish address that was most likely meant for an ordinary path. short
// says that the application gave a name, and not a whole address.
func checkSubscription(l *loop, a address.Address, short bool) {
	if a.Class() != address.Publish || a == a.Entity().Join("registration") {
		return
	}
	if short || strings.HasSuffix(a.String(), "/*") || ownsName(l, a) {
		warnOfPublishAddress(l, a)
	}
}

// ownsName reports whether this runtime listens at the name that an address is below.
func ownsName(l *loop, a address.Address) bool {
	name := a.Entity()
	return l.endpoints.get(name) != nil || l.endpoints.get(name.Join("*")) != nil || name.String() == l.runtime.URL()
}

func warnOfPublishAddress(l *loop, a address.Address) {
	if a.Scheme() != "hyperty" && a.Scheme() != "runtime" { // other schemes are those of reTHINK's data objects
		return
	}
	l.endpoints.warnOnce(a, " is "+publishRule+
		": any client can listen there, and no wildcard matches it; for private messages use another path")
}
