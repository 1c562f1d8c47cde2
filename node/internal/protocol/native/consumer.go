package native

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/jobblame"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// A consumer joins a queue or subscription to an address of a client.
type consumer struct {
	service *Service
	client  *client
	to      string
	address address.Address // to, parsed
	lane    int
	at      string
	guard   *destinations.Guard
	queue   broker.Queue
	durable bool
	shared  bool        // other clients consume from the queue as well
	plain   bool        // its subscription is on this node and ends with it, so it is parked while its client is away
	closing atomic.Bool // the consumer only waits for its last deliveries to be settled
	recalls bool        // when a delivery fails, the later ones of its group are taken back
	passive bool        // see message.DestinationRequest
	ofTopic bool
	window  int
	pace    *pace // nil if the window is fixed
	source  broker.Consumer
	epoch   uint64 // distinguishes this consumer from earlier ones at the same address
	lease   lease
	release func() // frees its slot in the subscription limits
	parked  *parking
	reading *reading // nil unless its deliveries have positions
	transit transit

	// A temporary queue is the client's own, so nobody else could take its messages.
	ofTemporaryQueue bool

	// An observer's subscription is always a cache, like a parked one, so that it holds up nobody.
	observes bool

	notesRetained atomic.Bool // see message.DestinationRequest; a repeated request sets it while the sender runs

	losses lossReporter
	expiry clientExpiry

	givesBack   bool            // see patience
	survived    bool            // the same run had a consumer here that the node has given up
	company     company         // set when the client is lost
	interrupted map[uint64]bool // set when the client leaves: the deliveries that it has begun

	// One of these is set.
	session *sessionSender
	feed    *feedSender

	settling sync.Mutex // keeps credit from being granted while it is taken back; locked before the sender's lock
}

// A sender takes a consumer's deliveries to its client.
type sender interface {
	broker.Receiver
	// grant gives the broker credit for as many deliveries as the client has room for.
	grant()
	// settle ends a delivery. reason says why its handler has failed. It reports whether that was the last attempt.
	settle(n uint64, how broker.Outcome, reason string) (givenUp bool)
	// settleExpired ends a delivery that has expired before its turn.
	settleExpired(n uint64)
	// assumeReceipts accepts the sent deliveries of a consumer that its client closes, unless each needs a request.
	assumeReceipts()
	// pause says that the client is away.
	pause()
	// resume says that it is back, and whether the consumer was parked meanwhile.
	resume(parked bool)
	// stop forgets all deliveries.
	stop()
}

func (cons *consumer) sender() sender {
	if cons.feed != nil {
		return cons.feed
	}
	return cons.session
}

// end closes the consumer, and returns its messages to their queue.
func (cons *consumer) end() {
	if cons.parked != nil {
		cons.parked.expiry.Stop()
	}
	defer cons.release()
	defer cons.reading.end()
	if !cons.hasJobs() {
		cons.source.Suspend()
		cons.sender().stop()
		cons.expiry.doubtful.acceptAll()
		cons.source.Close()
		return
	}
	cons.source.Retire() // after Suspend, later messages of a group could overtake those that are held
	blames := cons.judgeJobs()
	cons.session.stop()
	cons.source.CloseWithBlame(func(d *broker.Delivery) jobblame.Blame { return blames[d] })
}

// Ended implements broker.EndReceiver. The client learns the cause when it renews the consumer.
func (cons *consumer) Ended(error) { cons.service.schedule(cons.client.runtime, cons.lost) }

// lost closes a consumer that has ended or cannot be reached. The client's next renewal starts a new one.
func (cons *consumer) lost() {
	if !cons.closing.Load() && cons.client.consumers[cons.to] == cons {
		if cons.parked == nil {
			cons.reading.leave(time.Now())
		}
		cons.client.revoke(cons)
		cons.service.leaveIfEmpty(cons.client)
	}
}

// acknowledge serves accept and return. It reports whether a returned message will not be delivered again.
func (cons *consumer) acknowledge(r *message.DestinationRequest) (givenUp bool) {
	losses := cons.source.Losses()
	switch {
	case r.Progress != nil && cons.feed != nil:
		cons.feed.progress(r.Progress)
	case r.Revision != 0 && losses != nil:
		losses.Told(r.Revision)
	case r.Through != 0 && cons.session != nil:
		cons.session.returns.giveBack(r)
	case r.Expired:
		cons.expiry.expire(r.Delivery)
	default:
		cons.company = noJobs // the client lives on
		if r.Do == "accept" && r.Reason != "" && cons.session != nil {
			cons.session.noteUnanswered(r.Delivery, r.Reason)
		}
		return cons.sender().settle(r.Delivery, outcomeOf(r), r.Reason)
	}
	return false
}

func outcomeOf(r *message.DestinationRequest) broker.Outcome {
	switch {
	case r.Do == "accept":
		return broker.Accepted
	case r.Final:
		return broker.Rejected
	}
	return broker.Returned
}

// fail settles a delivery whose handler has failed, and returns the later ones of its group.
func fail(d *broker.Delivery, how broker.Outcome, reason string, followers []*broker.Delivery) {
	d.Explain(reason)
	if how == broker.Rejected {
		d.Reject()
	} else {
		d.Return(true)
	}
	for _, follower := range followers {
		follower.Return(false)
	}
}

// followScope lets a subscription notice that a permission has returned.
func (cons *consumer) followScope() {
	if !cons.shared {
		cons.queue.FollowScope()
	}
	cons.reading.follow()
}
