package connections

import (
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
)

// ClientOf returns the connection and the user whose consumer has a guard. id is empty if that is no client's.
func ClientOf(guard broker.Guard) (id, user string) {
	g, ok := guard.(*destinations.Guard)
	if !ok {
		return "", ""
	}
	client, ok := g.Client().(interface{ ConnectionID() string })
	if !ok {
		return "", ""
	}
	return client.ConnectionID(), g.Client().User().ID()
}
