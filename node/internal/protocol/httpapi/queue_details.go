package httpapi

import (
	"cmp"
	"strings"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/connections"
	"github.com/hyroute/hyroute/node/internal/queuelist"
	"github.com/hyroute/hyroute/runtime/address"
)

// maxHolders is how many of a queue's consumers are listed.
const maxHolders = 100

type queueDetails struct {
	listedQueue
	Retrying        int      `json:"retrying"`
	Failed          uint64   `json:"failed"`
	DeadLetterQueue string   `json:"deadLetterQueue,omitzero"`
	Holders         []holder `json:"holders"`
}

// A holder is a consumer of a queue. Only a caller who manages its user learns who it is.
type holder struct {
	Connection string   `json:"connection,omitzero"`
	User       string   `json:"user,omitzero"`
	Names      []string `json:"names,omitempty"`
	Client     string   `json:"client,omitzero"`
	Address    string   `json:"address,omitzero"`
	Protocol   string   `json:"protocol,omitzero"`
	Internal   bool     `json:"internal,omitzero"` // the node itself, as for a webhook
	Offline    bool     `json:"offline,omitzero"`
	Held       int      `json:"held"`
	HeldBytes  int      `json:"heldBytes"`
	OldestMs   int64    `json:"oldestMs"`
}

// A foundQueue is the queue or subscription that a call names.
type foundQueue struct {
	name       broker.QueueName
	row        queuelist.Row
	inspection broker.Inspection
}

func (s *Service) inspectQueue(c *call) *response {
	if refusal := admitListing(c); refusal != nil {
		return refusal
	}
	found, refusal := s.findQueue(c)
	if refusal != nil {
		return refusal
	}
	in := found.inspection
	details := queueDetails{
		listedQueue: describeQueue(found.row), Retrying: in.Retrying, Failed: in.Failed,
		Holders: s.describeHolders(c, in.Holders[:min(len(in.Holders), maxHolders)]),
	}
	if in.DeadLetter != (address.Destination{}) {
		details.DeadLetterQueue = in.DeadLetter.String()
	}
	return jsonResponse(details)
}

func (s *Service) describeHolders(c *call, reports []broker.ConsumerReport) []holder {
	holders := make([]holder, len(reports))
	visible := map[string][]*holder{} // by connection
	for i, r := range reports {
		id, user := connections.ClientOf(r.Guard)
		h := &holders[i]
		*h = holder{
			Internal: id == "" && !r.Suspended, Offline: r.Suspended,
			Held: r.Held, HeldBytes: r.HeldBytes, OldestMs: r.Oldest.Milliseconds(),
		}
		if id != "" && manages(s.options.Queues.Resolver, c.caller.login.User(), user) {
			h.Connection = id
			h.User = user
			visible[id] = append(visible[id], h)
		}
	}
	if len(visible) == 0 {
		return holders
	}
	for _, client := range s.options.Connections.Clients() {
		for _, h := range visible[client.ID] {
			if client.User == h.User { // a runtime can have returned as another user
				h.Names = s.options.Connections.Names(client)
				h.Client = client.Client
				h.Address = client.Address
				h.Protocol = client.Protocol
			}
		}
	}
	return holders
}

// findQueue returns the queue or subscription in the call's path, if the caller may browse it.
func (s *Service) findQueue(c *call) (found foundQueue, refusal *response) {
	if strings.HasPrefix(c.name, "subscription:///") {
		return s.findSubscription(c)
	}
	viewer := s.viewer(c)
	read, err := viewer.Resolver.Read(destinations.Native, c.name)
	at := read.Destination
	at.Routing = cmp.Or(at.Routing, address.Anycast)
	switch {
	case err != nil:
		return found, failure(400, "bad-address", "bad-name", "%v", err)
	case read.Pattern || at.Host != "" || at.Temporary || at.Routing == address.Multicast && at.Queue == "":
		const format = "%.200q must name one queue of this node or a subscription, and not a pattern, a topic or a " +
			"temporary queue"
		return found, failure(400, "bad-address", "bad-name", format, c.name)
	case !viewer.MayBrowse(at):
		return found, mayNotBrowse(c, at)
	}
	found.name = broker.QueueName{At: at}
	found.inspection, err = viewer.Broker.Local().Inspect(found.name)
	if err != nil {
		const format = "there is no queue %.200s; an empty queue that nobody uses is removed"
		return found, failure(404, "not-found", "not-found", format, at)
	}
	found.row = queuelist.RowOf(found.inspection.Report)
	return found, nil
}

// findSubscription answers as if a subscription did not exist when the caller may browse none of its topics.
func (s *Service) findSubscription(c *call) (found foundQueue, refusal *response) {
	viewer := s.viewer(c)
	id, row, visible := viewer.FindSubscription(c.name)
	if visible {
		found.name = broker.QueueName{Subscription: id}
		found.row = row
		inspection, err := viewer.Broker.Local().Inspect(found.name)
		found.inspection = inspection
		visible = err == nil
	}
	if !visible {
		return found, failure(404, "not-found", "not-found", "there is no %.200s that you may browse", c.name)
	}
	return found, nil
}

func mayNotBrowse(c *call, at address.Destination) *response {
	login := c.caller.login
	login.ReportRefusal(at.String(), string(destinations.Browse))
	return failure(403, "refused", "forbidden", "user %q needs the permission browse on %.200s", login.User().ID(), at)
}
