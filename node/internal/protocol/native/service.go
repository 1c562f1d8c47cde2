package native

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/positions"
	"github.com/hyroute/hyroute/internal/sendbatch"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/audit"
	"github.com/hyroute/hyroute/node/internal/paging"
	"github.com/hyroute/hyroute/node/internal/serial"
	"github.com/hyroute/hyroute/node/internal/services"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/topics"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// Name is the name of the service's endpoint: hyperty://<domain>/destinations.
const Name = message.ServiceName

// defaultWindow is the default number of unsettled deliveries of a consumer. maxWindow is the most that a client can
// ask for.
const (
	defaultWindow = 64
	maxWindow     = 4096
)

// Service serves requests. Broker, Resolver, Runtime and Auth must be set.
type Service struct {
	Broker   broker.Broker
	Resolver *destinations.Resolver
	Runtime  services.Runtime
	Logger   *slog.Logger
	Auth     *auth.Authenticator
	Budget   *budget.Budget // for waiting requests and deliveries in transit; may be nil
	Drops    *drops.Counter // may be nil
	Sessions Sessions       // nil if no MQTT server uses the Broker
	Topics   topics.Source  // nil if no subscription gets positions

	feeds     []*topicFeeds // nil unless StartFeeds was called
	notStored journal.Warning
	listings  paging.Cache

	tasks       serial.Queues // one for each client, and one more for each peer node that it uses
	waiting     waitingLines
	sends       deduplicator
	lostJobs    lostJobs
	ids         *requestIDs // nil on a node without a journal
	start       sync.Once   // sets ids
	order       sendOrder
	epoch       atomic.Uint64             // see runEpoch
	lastRelease atomic.Pointer[time.Time] // see AwaitReceipts
	mu          sync.Mutex
	clients     map[address.Address]*client // by runtime
}

// Start begins the work that no request asks for. done is closed when the service's runtime has ended.
func (s *Service) Start(done <-chan struct{}) {
	s.tasks.KeepWorkers(done)
	s.Broker.Local().WatchGivenUp(s.noteGivenUp)
}

// A Responder answers one request.
type Responder interface {
	// Reply sends an HTTP status code and a value as JSON, if the client waits for a response.
	Reply(code uint64, answer any)
	// Notify sends a value as JSON to a client that waits for no response.
	Notify(notice any)
	// Deliver sends bytes as the response. It ignores d.To.
	Deliver(d services.Delivery)
}

// Handle serves a request after the earlier requests of the same client. It does not wait, and other clients do not
// wait for the request. The caller must have verified from, which must be an address below the client's runtime URL.
func (s *Service) Handle(from string, value []byte, responder Responder) {
	s.start.Do(s.initialize)
	sender, err := address.Parse(from)
	runtime := sender.Entity()
	if err != nil || !runtime.IsRuntime() {
		responder.Reply(403, message.DestinationAnswer{
			Error: "NOT_AUTHORIZED(login)", Reason: "forbidden",
			Text: "requests must come from an address below the client's runtime URL",
		})
		return
	}
	r := &request{service: s, runtime: runtime, size: len(value), responder: responder}
	err = r.take(value)
	if err != nil {
		r.refuse(err)
	}
	if r.Posted && r.Delivery != 0 {
		r.settleJob(err)
	}
}

// take parses a request, and adds it to its client's task queue.
func (r *request) take(value []byte) error {
	s := r.service
	head, body, _ := bytes.Cut(value, []byte("\n"))
	if err := r.decode(head); err != nil {
		return fmt.Errorf("the request's first line is not a valid JSON request: %w", err)
	}
	if len(r.Life) > requestOverhead {
		return fmt.Errorf("life must be at most %d bytes", requestOverhead)
	}
	if err := checkMirrored(r); err != nil {
		return err
	}
	if r.sends() {
		if !s.order.admit(r.runtime, r.ID, r.AfterID) {
			return errStaleEpoch
		}
		r.body = body
		if cap(value)-len(body) > len(body)/8 {
			r.body = bytes.Clone(body) // the budget counts only the body, so it must not pin a larger buffer
		}
	}
	if !r.releases() {
		return r.enqueue(r.runtime.String(), r.serve)
	}
	// JSON may escape the reason, and a delivery's number has up to 16 digits.
	usualSize := requestOverhead + 6*min(len(r.Reason), broker.MaxReason) + 17*min(len(r.Running), maxWindow)
	if r.size > usualSize {
		return r.enqueue(r.runtime.String(), r.serveInTurn)
	}
	s.schedule(r.runtime, r.serveInTurn) // never refused, or the client would hold its messages forever
	return nil
}

func (s *Service) initialize() {
	s.ids = recoverRequestIDs(s.Broker.Local().Admission())
	s.listings.Budget = s.Budget
	s.waiting.budget = s.Budget
}

// request is a client's request while it is being served.
type request struct {
	message.DestinationRequest
	positions.Request
	AfterID string `json:"afterId"` // see sendOrder
	// Try is 1 for a send, and 2 for one that may have arrived before. Peer nodes, the HTTP API and sends that
	// were stored before release 0.9.0 leave it out.
	Try int `json:"try"`
	// Wait is how many ms a send may wait for a rate limit or for room. Reply marks the answer to a request.
	Wait  int64 `json:"wait"`
	Reply bool  `json:"reply"`
	// Call marks a send whose response is a worker's answer. Calls names such sends by correlation ID, in a
	// probe or a close. Again marks every try of a call but the first.
	Call  bool     `json:"call"`
	Again bool     `json:"again"`
	Calls []string `json:"calls"`
	// Posted marks a reply whose sender waits for no response. With To and Delivery, it also accepts that job.
	Posted bool `json:"posted"`

	service *Service
	runtime address.Address
	login   *auth.Login
	body    []byte
	record  func() // stores the ID of a send with its message; may be nil
	size    int    // of head and body

	responder Responder
	call      *call // nil unless Call is set

	allowed    bool   // the rate limits have counted it
	traceState string // see broker.Message; only of BeginSendAs
	batchSize  int    // of the request that this send is a part of

	// Of a send that waits.
	heldAt   time.Time
	patience time.Duration // from heldAt
	full     error         // see put
}

// decode parses the request, and maps the extended operations to the plain ones. A plain send or consume ignores the
// extended fields, whatever their type, because JavaScript clients pass on any option that an application gives them.
func (r *request) decode(head []byte) error {
	err := json.Unmarshal(head, r)
	switch r.Do {
	case message.SendExtended:
		r.Do = "send"
	case message.ConsumeExtended:
		r.Do = "consume"
	case "send", "consume":
		r.Extended = message.Extended{}
		r.Delay = 0
		r.Selector = ""
		r.Pull = nil
		if err != nil {
			err = json.Unmarshal(head, &plainRequest{})
		}
	}
	return err
}

// plainRequest hides the extended fields from the type checks of encoding/json.
type plainRequest struct {
	message.DestinationRequest
	MessageID any `json:"messageId"`
	Type      any `json:"type"`
	Types     any `json:"types"`
	Timestamp any `json:"timestamp"`
	Delay     any `json:"delay"`
	Selector  any `json:"selector"`
	Position  any `json:"position"`
	Flow      any `json:"flow"`
	Reason    any `json:"reason"`
	Page      any `json:"page"`
	Passive   any `json:"passive"`
	Receipts  any `json:"receipts"`
	Socket    any `json:"socket"`
	Progress  any `json:"progress"`
	Confirms  any `json:"confirms"`
	Revision  any `json:"revision"`
	Running   any `json:"running"`
	Final     any `json:"final"`
	Marks     any `json:"marks"`
	Paced     any `json:"paced"`
	Through   any `json:"through"`
	Expired   any `json:"expired"`

	SkipsExpired any `json:"skipsExpired"`
}

// withDestination resolves the request's destination and calls task. A request for another node waits in a separate
// task queue, so that a slow peer blocks nothing else.
func (r *request) withDestination(use destinations.Use, task func(destinations.Resolution)) {
	d, err := r.resolve(r.At, use)
	if err == nil && d.Host == "" {
		task(d)
	} else if err == nil {
		err = r.enqueue(r.runtime.String()+" "+d.Host, func() { task(d) })
	}
	if err != nil {
		r.refuse(err)
	}
}

func (r *request) sends() bool { return r.Do == "send" || r.Do == sendbatch.Operation }

// releases reports whether the request only gives up something that the client holds.
func (r *request) releases() bool {
	return r.Do == "accept" || r.Do == "return" || r.Do == "close" || r.Do == "leave" || r.Do == "flow"
}

// maxQueuedBytes is how many bytes of requests may wait in one task queue. Further requests are refused.
const maxQueuedBytes = 64 << 20

// requestOverhead estimates the memory of a request in addition to its bytes.
const requestOverhead = 1 << 10

// enqueue runs task at the end of a task queue, and charges the request to the budget while it waits.
func (r *request) enqueue(queueName string, task func()) error {
	s := r.service
	size := requestOverhead + r.size
	held := 0 // a client's own backlog of sends must not keep it from consuming or purging
	if r.sends() {
		held = s.tasks.Waiting(queueName)
	}
	if err := s.Budget.Reserve(budget.Buffers, size, held); err != nil {
		return err
	}
	added := s.tasks.AddWithin(maxQueuedBytes, queueName, size, func() {
		s.Budget.Release(budget.Buffers, size)
		task()
	})
	if !added {
		s.Budget.Release(budget.Buffers, size)
		return errBusy
	}
	return nil
}

func (r *request) serve() {
	var err error
	if r.login, err = r.service.Auth.Runtime(r.runtime); err != nil && r.Do != "leave" {
		if r.releases() && r.Do != "flow" { // the client may not repeat it, and a parked consumer outlasts its login
			r.release()
		}
		if errors.Is(err, auth.ErrLoginRequired) && !r.releases() {
			r.service.Auth.ReportRefusal(auth.Client{Protocol: destinations.Native}, r.At, audit.PermissionLogin)
		}
		r.refuse(err)
		return
	}
	if c := r.service.client(r.runtime); c != nil && r.Do != "leave" {
		r.service.applyLogin(c, r.login)
	}
	if c := r.service.client(r.runtime); c != nil && r.Do != "leave" {
		r.service.heard(c, r.Life)
	}
	switch r.Do {
	case "send":
		if err := r.beginCall(); err != nil {
			r.refuse(err)
		} else {
			r.withDestination(destinations.Send, r.send)
		}
	case sendbatch.Operation:
		r.withDestination(destinations.Send, r.sendBatch)
	case "browse":
		r.browse()
	case "flow":
		r.finish(r.flow())
	case "consume":
		r.finish(r.consume())
	case "temporary":
		r.answer(r.temporary())
	case "accept", "return", "close", "leave":
		r.service.lastRelease.Store(new(time.Now()))
		if r.Calls != nil {
			r.serveCalls()
		} else {
			r.finish(r.release(), nil)
		}
	case "list":
		r.finish(r.list())
	case "peek", "purge", "requeue":
		r.finish(r.administer())
	case "subscriptions":
		r.finish(r.listSubscriptions())
	case "purgeSubscription", "deleteSubscription":
		r.finish(r.changeSubscription())
	default:
		r.refuse(fmt.Errorf("unknown operation %.40q: do must be send, consume, accept, return, close, temporary, "+
			"leave, list, browse, flow, peek, purge, requeue, sendBatch, subscriptions, purgeSubscription or "+
			"deleteSubscription", r.Do))
	}
}

func (r *request) refuse(err error) {
	if r.Posted {
		r.refusePosted(err)
		return
	}
	r.replyWhenStored(errorAnswer(err))
	r.call.forget() // only now, or the answer to a probe could overtake the refusal
}

// replyWhenStored replies once a durable node has stored the request's effects. If storing fails, no reply is sent, and
// the client repeats the request to the next node that owns the queues.
func (r *request) replyWhenStored(code uint64, answer any) {
	responder := r.responder // the callback must not keep the body
	r.service.afterSync(func(err error) {
		if err == nil {
			responder.Reply(code, answer)
		}
	})
}

// afterSync calls done once a durable node has stored all changes so far.
func (s *Service) afterSync(done func(error)) {
	if j := s.Broker.Local().Journal(); j != nil {
		j.AfterSync(done)
	} else {
		done(nil)
	}
}

func (r *request) answer(at string, err error) {
	if err != nil {
		at = ""
	}
	r.finish(message.DestinationAnswer{At: at}, err)
}

// finish replies. A refusal still says how much was done before the error.
func (r *request) finish(answer message.DestinationAnswer, err error) {
	if err == nil {
		r.replyWhenStored(200, answer)
		return
	}
	code, refused := errorAnswer(err)
	refused.At = answer.At
	refused.Count = answer.Count
	r.replyWhenStored(code, refused)
}

// temporary creates a temporary address and returns its name.
func (r *request) temporary() (string, error) {
	made, err := r.service.Resolver.Resolve(destinations.Request{
		Transport: destinations.Native, Dynamic: true, Type: r.At, Use: destinations.Consume, User: r.login.User(),
		Owner: r.runtime.ID(),
	})
	if err != nil {
		return "", err
	}
	return made.Destination.String(), r.own(r.service.currentClient(r.runtime, r.Life, r.login), made.Destination)
}

// own ties a new temporary address to its client. The address counts as a subscription, and is deleted if a
// subscription limit is reached.
func (r *request) own(c *client, d address.Destination) error {
	release, err := r.login.Subscribe(c.subscriptions())
	if err != nil {
		r.service.Broker.Delete(d)
		return err
	}
	c.temporaries = append(c.temporaries, temporary{d, release})
	return nil
}

// release serves accept, return, close and leave. It is no error if the consumer is gone already.
func (r *request) release() (answer message.DestinationAnswer) {
	c := r.service.client(r.runtime)
	r.service.lostJobs.acceptLate(r, c)
	if c == nil {
		return answer
	}
	switch cons := c.consumers[r.To]; {
	case r.Do == "leave":
		if r.Life == "" || r.Life == c.runID { // a late leave must not end the client's next run
			var interrupted map[uint64]bool
			if r.Running != nil {
				interrupted = setOf(r.Running)
			}
			c.answers.assumeReceipts()
			for _, closed := range c.consumers {
				closed.interrupted = interrupted
				closed.sender().assumeReceipts()
			}
			r.service.leave(c)
		}
	case r.Do == "close" && r.To == "":
		r.service.deleteTemporaries(c, func(d temporary) bool { return d.String() == r.At })
	case cons == nil, r.login == nil && !cons.plain && r.Through == 0:
	case r.Do == "close":
		c.close(cons, &r.DestinationRequest)
		r.service.leaveIfEmpty(c)
	default:
		givenUp := cons.acknowledge(&r.DestinationRequest)
		if givenUp { // the history still has the message, so a subscriber must know to skip it after an outage
			answer.Count = 1
		}
	}
	return answer
}

func (r *request) resolve(name string, use destinations.Use) (destinations.Resolution, error) {
	return r.service.Resolver.Resolve(destinations.Request{
		Transport: destinations.Native, Name: name, Use: use, User: r.login.User(), Owner: r.runtime.ID(),
		Observe: (r.Observe || r.service.isMirror()) && use == destinations.Consume, // the queue owner has the topics
	})
}
