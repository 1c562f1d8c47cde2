package native

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/nativewire"
	"github.com/hyroute/hyroute/node/internal/protocol/oversize"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// maxPage is how many messages one answer to browse holds.
const maxPage = 256

// maxShown is the size of the largest encoded message that, with the rest of a page, fits in an answer of 16 MiB.
const maxShown = 14 << 20

// browse serves one page of a queue. The client holds the position, so the node keeps no state to clean up.
func (r *request) browse() {
	r.withDestination(destinations.Browse, func(from destinations.Resolution) { r.finish(r.page(from.Destination)) })
}

func (r *request) page(from address.Destination) (answer message.DestinationAnswer, err error) {
	if from.Routing == address.Multicast && from.Queue == "" {
		return answer, fmt.Errorf("browse needs a queue, but %s is a topic", from)
	}
	selector, err := broker.ParseSelector(r.Selector)
	if err != nil {
		return answer, err
	}
	queue, err := r.service.Broker.Queue(from)
	if err != nil {
		return answer, err
	}
	var at broker.Position
	copy(at[:], r.Position)
	page, err := queue.Page(&at, selector, min(cmp.Or(max(r.Limit, 0), maxPage), maxPage))
	answer.At = from.String()
	answer.Position = at[:]
	for _, m := range page {
		queued := message.QueuedMessage{
			From: m.To.String(), User: m.User, Info: []byte(m.Info), Size: len(m.Body), Body: m.Body,
			Properties: nativewire.Properties(m),
		}
		if r.Pull != nil {
			queued.Transit = nativewire.Transit(m, 1)
		}
		answer.Messages = append(answer.Messages, fit(queued, m))
	}
	return answer, err
}

// fit returns shown, which describes m, or a placeholder if it is too large for an answer.
func fit(shown message.QueuedMessage, m *broker.Message) message.QueuedMessage {
	if nativewire.MaxSize(m) <= maxShown {
		return shown
	}
	if size := encodedSize(shown); size > maxShown {
		reason := oversize.Reason(size, "the limit for browsing", maxShown)
		shown.Body = []byte{}
		shown.Properties = nativewire.Properties(oversize.Placeholder(m, reason))
	}
	return shown
}

func encodedSize(shown message.QueuedMessage) int {
	body := base64.StdEncoding.EncodedLen(len(shown.Body))
	shown.Body = nil
	rest, _ := json.Marshal(shown) // its types cannot fail
	return len(rest) + body
}
