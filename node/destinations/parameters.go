package destinations

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/runtime/address"
)

// harmlessParameters concern only the client that gives them, or nobody. Any other changes the queue for all its users.
var harmlessParameters = []string{"consumer-priority", "durable"}

// queueSettings returns the parameters that change a queue.
func queueSettings(parameters string) string {
	pairs := slices.DeleteFunc(strings.Split(parameters, "&"), func(pair string) bool {
		key, value, _ := strings.Cut(pair, "=")
		isOff := value == "false" && key != "last-value-key"
		return isOff || slices.Contains(harmlessParameters, key)
	})
	return strings.Join(pairs, "&")
}

// authorizeParameters refuses parameters that change a queue, unless the user manages it. A name may repeat those that
// the queue has already, so that all programs can use one name for it.
func (r *Resolver) authorizeParameters(u *User, d address.Destination) error {
	if d.Parameters == "" || d.Temporary { // only its owner creates a temporary one
		return nil
	}
	wanted := queueSettings(d.Parameters)
	if wanted == "" || r.Authorize(u, Manage, d) == nil {
		return nil
	}
	if d.Host == "" && wanted == queueSettings(r.broker.Local().Parameters(d)) {
		return nil
	}
	r.reportRefusal(u, Manage, d)
	return fmt.Errorf("%w, which it needs to set %.200s", refuse(address.NotAuthorized, string(Manage)), wanted)
}
