package host

import (
	"errors"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

var errPublishRequest = errors.New("this is a publish address, so its listeners cannot respond")

// checkPublication examines a message that is about to leave as plain JSON. It returns an error for a request that no
// listener can answer.
func checkPublication(p *posted, c *message.Content) error {
	to := p.event.To
	untyped := c.Type == message.None || c.Type == message.Event
	if to.Class() == address.Publish && p.path != Local && c.Request && untyped {
		return &Error{Code: UnsupportedAddress, To: to.String(), Err: errPublishRequest}
	}
	return nil
}
