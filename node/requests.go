package node

import (
	"encoding/json"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/hyroute/hyroute/node/internal/audit"
	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/node/internal/registry"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// requests handles one client's requests to the node's services: the registry, subscriptions and address allocation.
type requests struct {
	client  *client
	limiter *rate.Limiter
	backlog backlog
}

func newRequests(c *client) requests { return requests{client: c} }

// wait blocks until all requests in the backlog have been answered.
func (r *requests) wait() { r.backlog.wait() }

// pending reports whether a request in the backlog has not been answered.
func (r *requests) pending() bool { return r.backlog.busy() }

// afterPending runs a job after the requests in the backlog, and before later ones. It does not wait, so the caller
// must limit the number of such jobs.
func (r *requests) afterPending(job func()) { r.backlog.push(0, job) }

// handle dispatches a message to a service of the node. If it returns an error, the caller sends the response.
func (r *requests) handle(e *message.Envelope, to address.Address) *refusal.Error {
	r.pace()
	switch n := r.client.node; {
	case e.Type == message.Response:
		n.lag.answered(r.client, e)
		return nil
	case to == n.registry.Address(), to.String() == "global://registry":
		return r.registryMessage(e)
	case to.Host() != "msg-node."+n.config.Domain:
	case to.Path() == "/sm":
		return r.subscriptions(e)
	case slices.Contains(allocationPaths, to.Path()):
		return r.allocation(e)
	}
	return refusal.New(404, to.String()+": no such service on this node")
}

var allocationPaths = []string{"/address-allocation", "/hyperty-address-allocation", "/object-address-allocation"}

// pace throttles a rate-limited client's requests to the node by sleeping. The requests are not refused, because
// clients treat a refused registration as final. They do not count against the message rate, because that could delay a
// token refresh.
func (r *requests) pace() {
	if login := r.client.login.Load(); login == nil || !login.RateLimited() {
		return
	}
	if r.limiter == nil {
		r.limiter = rate.NewLimiter(requestsPerSecond, requestsPerSecond)
	}
	time.Sleep(r.limiter.Reserve().Delay())
}

// registryMessage handles a request to the registry (docs/internals/protocol.md, Registry).
func (r *requests) registryMessage(e *message.Envelope) *refusal.Error {
	c := r.client
	request, err := registry.ParseRequest(e.Body)
	if err != nil {
		return err
	}
	n, runtime, login := c.node, c.session.Load().route.url, c.login.Load()
	switch e.Type {
	case message.Create:
		r.answerInOrder(e, func() *refusal.Error { return n.registry.Create(runtime, login, request) })
	case message.Read:
		r.answerRead(e, request)
	case message.Update:
		r.answerInOrder(e, func() *refusal.Error { return n.registry.Update(runtime, login, request) })
	case message.Delete:
		r.answerInOrder(e, func() *refusal.Error { return n.registry.Delete(runtime, request) })
	default:
		return refusal.New(400, "type: expected create, read, update or delete")
	}
	return nil
}

// answerRead answers a registry read. If the Waker is connecting the entity's runtime, the response is delayed until
// the entity registers or wakeTimeout passes.
func (r *requests) answerRead(e *message.Envelope, request *registry.Request) {
	c := r.client
	entity, refused := request.URL()
	asked := replyFields(e)
	answer := func(reached bool) {
		if reached {
			r.answerWithEntries(&asked, request)
		} else {
			c.answerStatus(&asked, refusal.New(408, entity.String()+": the node cannot reach its worker"))
		}
	}
	held := false
	if refused == nil && c.login.Load().MayWake(entity.ID()) {
		held = c.node.wakeups.hold(entity, answer)
	}
	if !held {
		answer(true)
	}
}

// maxRereads bounds the work for one read while many names change.
const maxRereads = 3

// answerWithEntries reads again if the registry has sent a notice meanwhile, which may be about this entry. A client
// that got the older answer behind that notice would believe the answer.
func (r *requests) answerWithEntries(asked *message.Envelope, request *registry.Request) {
	c := r.client
	for rereads := 0; ; rereads++ {
		notices := c.node.registry.Notices()
		current := func() bool { return c.node.registry.Notices() == notices || rereads == maxRereads }
		if result, ok := c.out.textIf(response(asked, r.readEntries(request)), current); ok {
			c.socket.checkQueued(result)
			return
		}
	}
}

// readEntries returns the body of the response to a registry read.
func (r *requests) readEntries(request *registry.Request) []byte {
	c := r.client
	login := c.login.Load()
	body, owner := c.node.registry.Read(request, func(e *engine.Entry) bool {
		visible := c.node.mayHearOf(login, e.Runtime, e.Party)
		if !visible { // the client must not learn why, so only the operator can
			login.ReportRefusal(e.URL.String(), audit.PermissionMessage)
		}
		return visible
	})
	if owner.IsZero() || !c.encrypts() {
		return body
	}
	if prekey, connected := c.node.Prekey(owner); connected { // saves the client a prekey request
		return withPrekey(body, prekey)
	}
	return body
}

// A subscriptionBody lists addresses under any of three names, because reTHINK's implementations differ in which they
// use.
type subscriptionBody struct {
	Subscribe   []string `json:"subscribe"`
	Resources   []string `json:"resources"`
	Unsubscribe []string `json:"unsubscribe"`
}

// subscriptions handles a subscribe or unsubscribe to /sm. If one address is refused, none of the list is applied.
func (r *requests) subscriptions(e *message.Envelope) *refusal.Error {
	c := r.client
	if e.Type != message.Subscribe && e.Type != message.Unsubscribe {
		return refusal.New(400, "type: expected subscribe or unsubscribe")
	}
	addresses, err := readList(e.Body)
	if err != nil {
		return err
	}
	s := c.session.Load()
	if e.Type == message.Unsubscribe {
		c.answerStatus(e, s.unsubscribe(addresses...))
		return nil
	}
	for _, a := range addresses {
		if err := s.maySubscribe(a); err != nil {
			return err
		}
	}
	if err := s.subscribe(c.login.Load(), addresses...); err != nil {
		return err
	}
	r.answerWhenShared(e, okBody)
	return nil
}

func readList(body []byte) ([]address.Address, *refusal.Error) {
	var b subscriptionBody
	if len(body) > 0 {
		if err := json.Unmarshal(body, &b); err != nil {
			return nil, refusal.WrongField(err)
		}
	}
	var addresses []address.Address
	for _, list := range [][]string{b.Subscribe, b.Resources, b.Unsubscribe} {
		for _, text := range list {
			a, err := address.Parse(text)
			if err != nil {
				return nil, refusal.BadField("body", err)
			}
			addresses = append(addresses, a)
		}
	}
	if len(addresses) == 0 {
		return nil, refusal.New(400, "body: no addresses in subscribe, resources or unsubscribe")
	}
	return addresses, nil
}

// allocation handles a request to an address allocation service. An allocated address belongs to its runtime until the
// runtime deletes it or the session ends.
func (r *requests) allocation(e *message.Envelope) *refusal.Error {
	c := r.client
	var b allocationBody
	if len(e.Body) > 0 {
		if err := json.Unmarshal(e.Body, &b); err != nil {
			return refusal.WrongField(err)
		}
	}
	switch e.Type {
	case message.Create:
		urls, err := c.session.Load().allocate(&b)
		if err != nil {
			return err
		}
		value := []byte(`{"code":200,"value":{"allocated":[`)
		for i, url := range urls {
			if i > 0 {
				value = append(value, ',')
			}
			value = message.AppendString(value, url.String())
		}
		r.answerWhenShared(e, append(value, `]}}`...))
	case message.Delete:
		c.answerStatus(e, c.session.Load().release(&b))
	default:
		return refusal.New(400, "type: expected create or delete")
	}
	return nil
}

const (
	maxReaderWait   = 250 * time.Millisecond // how long the socket's reader waits for a request in the backlog
	maxBacklog      = 256 << 10              // bytes
	requestOverhead = 256                    // bytes counted for each request in addition to its body
)

// A backlog runs, in order, one client's requests that wait for JetStream, other nodes or a token's issuer. The
// socket's reader normally waits for each request. If a request is slow, as during a leader election, the reader
// continues, so that frames and lookups are not delayed.
type backlog struct {
	mu    sync.Mutex
	jobs  []func()
	bytes int           // added since the backlog was last empty
	empty chan struct{} // closed when the jobs are done; nil without jobs
}

// add queues a job. If the backlog was empty, add waits up to maxReaderWait for the job. Above maxBacklog it waits for
// all jobs, which applies backpressure to the client.
func (b *backlog) add(size int, job func()) {
	empty, first, full := b.push(requestOverhead+size, job)
	if full {
		<-empty
	} else if first {
		select {
		case <-empty:
		case <-time.After(maxReaderWait):
		}
	}
}

// push queues a job without waiting. It reports whether the backlog was empty, and whether it is full.
func (b *backlog) push(size int, job func()) (empty <-chan struct{}, first, full bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.jobs = append(b.jobs, job)
	b.bytes += size
	first = b.empty == nil
	if first {
		b.empty = make(chan struct{})
		go b.run()
	}
	return b.empty, first, b.bytes > maxBacklog
}

func (b *backlog) busy() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.empty != nil
}

func (b *backlog) run() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.jobs) > 0 {
		jobs := b.jobs
		b.jobs = nil
		b.mu.Unlock()
		for _, job := range jobs {
			job()
		}
		b.mu.Lock()
	}
	close(b.empty)
	b.empty = nil
	b.bytes = 0
}

// wait blocks until the backlog is empty.
func (b *backlog) wait() {
	b.mu.Lock()
	empty := b.empty
	b.mu.Unlock()
	if empty != nil {
		<-empty
	}
}

// inOrder runs a job after the client's earlier jobs: through the backlog in a cluster, where the job may be slow, and
// directly otherwise.
func (r *requests) inOrder(size int, job func()) {
	if r.client.node.clustered() {
		r.backlog.add(size, job)
	} else {
		job()
	}
}

// answerInOrder runs a job with inOrder, and answers the request with the job's result.
func (r *requests) answerInOrder(e *message.Envelope, job func() *refusal.Error) {
	request := replyFields(e)
	r.inOrder(len(e.Body), func() { r.client.answerStatus(&request, job()) })
}

// answerWhenShared answers a request once the other nodes of a cluster have applied its changes.
func (r *requests) answerWhenShared(e *message.Envelope, body []byte) {
	request := replyFields(e)
	r.inOrder(len(body), func() {
		if r.client.node.clustered() {
			r.client.node.mesh.Sync()
		}
		r.client.answer(&request, body)
	})
}
