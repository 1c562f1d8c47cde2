package native

import "github.com/hyroute/hyroute/runtime/message"

// close ends a consumer at its client's request. On a shared queue or a durable subscription that is not being deleted,
// the delivery that the client is still processing stays with the client until it is settled.
func (c *client) close(cons *consumer, request *message.DestinationRequest) {
	forget := request.Durable != "" && cons.durable
	cons.sender().assumeReceipts()
	if cons.session != nil {
		kept := cons.session.keep(request.Delivery)
		if kept && !forget && (cons.shared || cons.durable) {
			return
		}
	}
	c.drop(cons)
	if forget {
		cons.queue.Delete()
	}
}
