package native

import (
	"cmp"
	"errors"
	"strconv"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/topics"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

var errStartAgain = errors.New("the link to the queue owner has ended")

// consume starts a consumer, or renews its lease: clients repeat the request if the node may have forgotten them.
func (r *request) consume() (answer message.DestinationAnswer, err error) {
	to, err := address.Parse(r.To)
	if err != nil || to.Entity() != r.runtime {
		return answer, errors.New("to must be an address below the client's runtime URL")
	}
	c := r.service.currentClient(r.runtime, r.Life, r.login)
	cons := c.consumers[r.To]
	from, err := r.resolve(r.At, destinations.Consume)
	switch {
	case err != nil && cons != nil:
		cons.followScope()
		c.revoke(cons) // a client that only checked its lease does not repeat a refused request
	case err != nil, cons == nil:
	case cons.at != from.Destination.String():
		err = errors.New("this consumer address is already in use for " + cons.at)
	case cons.reading != nil && (cons.reading.moves != r.Moves || cons.reading.subscription.Lost()):
		cons.reading.leave(time.Now())
		c.drop(cons)
		cons = nil
	default:
		cons, err = r.renew(cons, from)
	}
	for err == nil && cons == nil || err == errStartAgain {
		cons, err = r.startConsumer(c, from, to)
	}
	if err != nil {
		return answer, err
	}
	answer = message.DestinationAnswer{At: cons.at, Epoch: cons.epoch, Lease: absenceGrace.Milliseconds()}
	answer.KeepsJobs = cons.hasJobs()
	answer.Clock = cons.expiry.clock()
	answer.Patience = cons.patience().Milliseconds()
	cons.followScope()
	if cons.passive {
		answer.Age = cons.lease.age().Milliseconds()
	}
	if cons.passive || r.Pull != nil {
		answer.Revision = cons.losses.revision()
	}
	if cons.reading != nil {
		cons.reading.first.AddTo(&answer)
	}
	answer.Missed = cons.losses.missed(answer.Revision, r.Confirms)
	return answer, nil
}

// renew serves the repeated request of a consumer that the node still has. It returns nil if that has to start anew.
func (r *request) renew(cons *consumer, from destinations.Resolution) (*consumer, error) {
	wasParked := cons.parked != nil
	if wasParked {
		intact, err := cons.unpark(r.login)
		if !intact {
			return nil, err
		}
	}
	if cons.feed != nil {
		cons.feed.follow(r.Socket, r.Progress)
	}
	if wasParked {
		cons.sender().resume(true)
	}
	cons.notesRetained.Store(r.NotesRetained)
	if r.Retained {
		binding, err := bindingOf(r, cons.guard)
		if err != nil {
			return nil, err
		}
		cons.addRetained(from, binding)
	}
	return cons, nil
}

func (r *request) startConsumer(
	c *client, from destinations.Resolution, to address.Address,
) (cons *consumer, err error) {
	if r.Observe && (r.Durable != "" || isShared(from)) {
		return nil, errors.New("observe needs a non-durable subscription to a topic")
	}
	if from.Temporary && from.Effect == destinations.Made {
		if err := r.own(c, from.Destination); err != nil {
			return nil, err
		}
	}
	guard := r.service.Resolver.Guard(c.login, destinations.Consume, from)
	binding, err := bindingOf(r, guard)
	if err != nil {
		return nil, err
	}
	positioned := takesPositions(r, from, guard.Scope())
	if !positioned && r.service.isMirror() {
		return nil, topics.ErrElsewhere
	}
	lane := c.lanes.choose(r.To)
	cons = &consumer{
		service: r.service, client: c, to: r.To, lane: lane, at: from.Destination.String(), epoch: newEpoch(),
		window: min(cmp.Or(max(r.Credit, 0), defaultWindow), maxWindow), guard: guard,
		address: to, passive: r.Passive, ofTopic: from.Routing == address.Multicast, lease: newLease(),
		observes: r.Observe, survived: r.Epoch != 0,
		ofTemporaryQueue: from.Temporary && from.Routing == address.Anycast,
	}
	cons.notesRetained.Store(r.NotesRetained)
	cons.losses.cons = cons
	cons.expiry.cons = cons
	cons.expiry.enabled = r.SkipsExpired
	cons.transit = transit{budget: r.service.Budget, ofTopic: cons.ofTopic, inLane: &c.lanes.inFlight[lane]}
	if cons.release, err = r.login.Subscribe(c.subscriptions()); err != nil {
		return nil, err
	}
	if positioned {
		err = openReading(r, cons, from)
	}
	if err == nil {
		err = cons.open(from, r.Durable, binding)
	}
	if err == nil {
		priority, _ := strconv.Atoi(from.Parameter("consumer-priority")) // already validated; empty means 0
		options := broker.ConsumerOptions{
			Priority: cmp.Or(r.Priority, priority), Origin: r.runtime.String(), Guard: guard,
		}
		if cons.shared || from.Host != "" {
			options.Selector = binding.Selector
		}
		cons.losses.marks = r.Marks && r.Concurrency == 1 && cons.ofTopic && !cons.shared
		r.chooseSender(cons, from, &options)
		cons.source, err = cons.queue.Consume(cons.sender(), options)
	}
	if err == nil && positioned && cons.reading.subscription.Lost() { // it ended before it could end this consumer
		err = errStartAgain
	}
	if err != nil {
		return nil, abandon(cons, err)
	}
	if from.Temporary && from.Effect == destinations.Made {
		cons.losses.noteRecreated()
	}
	if cons.plain && r.Revision != 0 { // the client had this subscription before, perhaps with more permissions
		cons.queue.FollowScope()
		cons.source.Losses().AssumeWithdrawn()
	}
	if cons.observes {
		cons.queue.SetAbsent(true)
	}
	if r.Pull != nil {
		cons.session.pull.silence = r.service.afterSilence(r.runtime, pullTimeout, func() { cons.Ended(nil) })
	}
	if !positioned || !cons.reading.subscription.Resumed {
		cons.addRetained(from, binding) // after Consume: a queue without a consumer keeps no QoS 0 message
	}
	if positioned {
		cons.reading.start(r.Revision)
	}
	c.lanes.take(lane, r.service.Budget)
	c.consumers[r.To] = cons
	if cons.hasJobs() {
		r.service.lostJobs.resumeJobs(r, cons)
	}
	cons.sender().grant()
	if cons.feed != nil {
		cons.feed.start(r.Socket) // after the grant, so that the first packet has retained messages
	}
	return cons, nil
}

// abandon frees what a consumer has taken before it failed to start. It returns errStartAgain instead of the cause if
// the link to the queue owner has ended meanwhile.
func abandon(cons *consumer, cause error) error {
	cons.release()
	r := cons.reading
	if r == nil {
		return cause
	}
	if r.subscription.Resumed { // the client will try again
		r.leave(time.Now())
	}
	if cons.queue != nil {
		cons.queue.Delete()
	}
	r.end()
	if r.subscription.Lost() {
		return errStartAgain
	}
	return cause
}

// bindingOf returns what a request's subscription collects.
func bindingOf(r *request, guard *destinations.Guard) (broker.Binding, error) {
	selector, err := broker.ParseSelector(r.Selector)
	if err != nil {
		return broker.Binding{}, err
	}
	binding := guard.Binding(2, selector)
	binding.Observer = r.Observe
	return binding, nil
}

// chooseSender sets how a consumer's deliveries travel, how it gets its credit, and how much of one group it may hold.
func (r *request) chooseSender(cons *consumer, from destinations.Resolution, options *broker.ConsumerOptions) {
	if p := r.Pull; p != nil {
		cons.session = newSessionSender(cons)
		cons.session.pull = &pull{sender: cons.session}
		cons.window = 0
		options.Exclusive = p.Exclusive
		options.NoBackoff = p.NoBackoff
		options.GroupLimit = p.GroupLimit
		return
	}
	private := from.Host == "" && !cons.shared && !cons.durable
	cons.plain = private && !from.Temporary
	cons.recalls = from.Host == "" && r.Concurrency > 0 // what a peer has in flight cannot be taken back
	cons.givesBack = r.Paced && cons.shared && cons.recalls
	if cons.recalls && !private && r.Credit <= 0 && r.service.Resolver.Settings(from.Name).Attempts == 1 {
		// A crash makes dead letters of all that the worker holds, so it prefetches nothing.
		cons.window = min(r.Concurrency, maxWindow)
		cons.givesBack = false
	} else if cons.givesBack || !cons.shared && (r.Credit <= 0 || r.Paced) {
		// A worker that cannot give jobs back keeps its window, or it would hold thousands of slow ones after a burst.
		cons.pace = newPace(cons, r.Concurrency)
	}
	options.RetriesAlone = cons.recalls
	receipts := r.Receipts && cons.recalls && private
	feeds := r.service.feedsOf(cons.at)
	if cons.reading != nil || receipts && r.Socket != "" && feeds != nil && feeds.feeder.Reaches(r.runtime) {
		cons.feed = newFeedSender(cons, feeds)
		options.Flusher = feeds
		return
	}
	cons.session = newSessionSender(cons)
	cons.session.sent.concurrency = min(r.Concurrency, cons.window)
	if cons.session.sent.concurrent() {
		options.GroupLimit = cons.window
	}
	if receipts {
		cons.session.receipts = receiptModeFor(r.service.Resolver.Settings(from.Name))
	}
}

// isShared reports whether consumers of a destination compete for its messages.
func isShared(from destinations.Resolution) bool {
	return from.Routing == address.Anycast || from.Queue != ""
}

// open finds the consumer's queue, or creates its subscription.
func (cons *consumer) open(from destinations.Resolution, durable string, binding broker.Binding) (err error) {
	s := cons.service
	cons.shared = isShared(from)
	if from.Host != "" && !cons.shared && durable != "" {
		return broker.LocalOnly("durable")
	}
	if cons.shared || from.Host != "" {
		cons.queue, err = s.Broker.Queue(from.Destination)
		return err
	}
	var id broker.ID
	cons.durable = durable != ""
	if cons.durable {
		id = broker.ID{Protocol: destinations.Native, Owner: cons.client.runtime.ID(), Name: durable}
		s.notStored.IfMissing(s.Broker.Local().Journal(), s.Logger, "a client has a durable subscription")
	}
	if cons.queue, err = s.Broker.Subscription(id, s.Resolver.Settings(from.Name)); err != nil {
		return err
	}
	if cons.reading != nil {
		return cons.reading.collect(binding)
	}
	return cons.queue.Collect(binding)
}

// addRetained gives a subscriber the retained messages of its topics.
func (cons *consumer) addRetained(from destinations.Resolution, b broker.Binding) {
	if cons.shared || from.Host != "" {
		return
	}
	add := cons.queue.Add
	if cons.reading != nil {
		add = cons.reading.cursor.AddRetained
	}
	for _, m := range cons.service.Broker.Retained(b.Filter, b.Pattern) {
		stored := *m
		stored.Stored = true
		add(&stored, b)
	}
}
