package queues

import (
	"context"
	"errors"
	"sync"

	"github.com/hyroute/hyroute/runtime/message"
)

var errMoved = errors.New("the runtime has moved to another node")

// A topicService serves non-durable subscriptions at one node of a cluster, for as long as the runtime is connected
// there. nil stands for the queue owner's service.
type topicService struct {
	address string
	moves   uint64          // see positions.Request
	ctx     context.Context // ends when the runtime has moved
	notices context.Context // ends then, or when the runtime closes
	leave   func()
}

// topicServices follows the runtime from node to node. It is safe for concurrent use.
type topicServices struct {
	mu      sync.Mutex
	current *topicService
	moves   uint64
}

// topicService returns that of the latest node, or nil, and ends the requests to an earlier one.
func (cl *Client) topicService() *topicService {
	all := &cl.topicServices
	all.mu.Lock()
	defer all.mu.Unlock()
	address := cl.port.Node().Topics
	if all.current != nil && all.current.address != address {
		all.current.leave()
		all.current = nil
	}
	if all.current == nil && address != "" {
		all.moves++
		all.current = newTopicService(cl.consuming, address, all.moves)
	}
	return all.current
}

func newTopicService(consuming context.Context, address string, moves uint64) *topicService {
	ctx, endRequests := context.WithCancel(context.Background())
	notices, endNotices := context.WithCancel(consuming)
	leave := func() {
		endRequests()
		endNotices()
	}
	return &topicService{address: address, moves: moves, ctx: ctx, notices: notices, leave: leave}
}

func (cl *Client) addressOf(service *topicService) string {
	if service == nil {
		return cl.service()
	}
	return service.address
}

// askAt is Ask for any service. It fails with errMoved if the runtime leaves that service's node.
func (cl *Client) askAt(ctx context.Context, service *topicService, r request) (message.DestinationAnswer, error) {
	if service == nil {
		return cl.ask(ctx, r, nil)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(service.ctx, cancel)()
	r.service = service.address
	answer, err := cl.ask(ctx, r, nil)
	if err != nil && service.ctx.Err() != nil {
		return answer, errMoved
	}
	return answer, err
}

// chooseService returns where the consumer's next request goes. A consumer that has asked the queue owner stays there,
// because the owner would go on serving it.
func (c *Consumer) chooseService(positioned bool) *topicService {
	var service *topicService
	if positioned && !c.atOwner {
		service = c.client.topicService()
	}
	c.atOwner = service == nil
	c.service.Store(service)
	if c.atOwner {
		c.client.holds.Store(true)
	} else {
		c.client.holdsTopics.Store(true)
	}
	return service
}

// ask makes a request about the consumer at its current service. A service that the runtime has left needs none.
func (c *Consumer) ask(ctx context.Context, r *message.DestinationRequest) error {
	_, err := c.client.askAt(ctx, c.service.Load(), request{DestinationRequest: r})
	if err == errMoved {
		return nil
	}
	return err
}
