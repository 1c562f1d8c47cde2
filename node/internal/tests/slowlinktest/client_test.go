package slowlinktest

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
)

// allowAll is a policy that refuses nothing in a story.
const allowAll = `{"message": {"rules": [
	{"condition": {"attribute": "domain", "operator": "equals", "params": "spam.example"}, "decision": false}]}}`

// A client is a runtime behind a link of its own. It passes all that it receives or notices to the judge.
type client struct {
	*host.Runtime
	profile
	run    *run
	index  int
	router *testbed.Router
	rooms  []*host.Room
	quiet  *host.Room // only for probes
	logs   map[int]*host.RoomLog

	measuredFast bool        // see endWarmUp
	probing      atomic.Bool // a request to the node is in flight

	mu      sync.Mutex
	cutAt   time.Time // when the story broke the socket
	backAt  time.Time // when the client was connected again
	drained traffic   // the bytes on the link at which its first queue has drained
	losses  int       // sockets that have ended
}

func (r *run) connect(index int) *client {
	c := &client{profile: r.story.clients[index], run: r, index: index, logs: map[int]*host.RoomLog{}}
	c.router = r.node.StartRouter()
	if r.story.warmUp == 0 {
		c.shapeLink(1)
	}
	options := host.Options{Name: fmt.Sprint("client", index), Listener: c.onMessage}
	if c.policy {
		options.Policy = allowAll
	}
	c.Runtime = r.node.ConnectThrough(c.router, options)
	c.HandleStreams(c.onStream)
	go c.watchRuntime()
	return c
}

// shapeLink gives the link a multiple of its rate.
func (c *client) shapeLink(factor int) {
	up, down := c.up, c.down
	up.Rate *= factor
	down.Rate *= factor
	c.router.Up.SetShape(up)
	c.router.Down.SetShape(down)
}

// endWarmUp allows for what the set-up has shown of the unlimited link: 16 times the bytes of a burst of 12 KiB or more.
func (c *client) endWarmUp() {
	if wire := c.wireBytes(); max(wire.up, wire.down) >= 12<<10 {
		c.measuredFast = true
		c.drained = traffic{16 * wire.up, 16 * wire.down}
	}
}

func (c *client) wireBytes() traffic { return traffic{c.router.Up.Bytes(), c.router.Down.Bytes()} }

// joinRooms joins all rooms at once, as a page does when it loads.
func (c *client) joinRooms() {
	c.rooms = make([]*host.Room, c.run.story.rooms)
	var joins sync.WaitGroup
	for i := range c.rooms {
		joins.Go(func() { c.rooms[i] = c.join(fmt.Sprint("room", i), c.onBytes) })
	}
	c.quiet = c.join("quiet", c.onProbe)
	joins.Wait()
}

func (c *client) join(name string, onMessage func([]byte)) *host.Room {
	var options host.JoinOptions
	if c.copies {
		options.DirectLimit = new(16)
	}
	if c.run.story.secret {
		options.Secret = "a secret of enough bytes"
	}
	room, err := c.Join(c.run.ctx, name, options)
	if c.run.judge.succeeded(err, "client %d joins %s", c.index, name) {
		go c.watchRoom(room, onMessage)
	}
	return room
}

// awaitMembers waits until the client lists all others, because a broadcast goes only to the members in its list.
func (c *client) awaitMembers() {
	for _, room := range append([]*host.Room{c.quiet}, c.rooms...) {
		for len(room.Members()) < len(c.run.clients) {
			going := c.run.sleep(10 * time.Millisecond)
			if !going {
				c.run.judge.report(ruleMember, "client %d never lists all members", c.index)
				return
			}
		}
	}
}

// subscribe opens the logs and queues that the client uses.
func (c *client) subscribe() {
	for i, f := range c.run.story.flows {
		if f.kind == logEntries {
			c.openLog(f)
		}
		if f.kind == queueJobs && f.to == c.index {
			_, err := c.Queue(flowName(i)).Consume(c.run.ctx, c.onJob)
			c.run.judge.succeeded(err, "client %d consumes", c.index)
		}
	}
}

func (c *client) openLog(f flow) {
	log, err := c.rooms[f.room].OpenLog(c.run.ctx, host.RoomLogOptions{Live: !f.noLive})
	if !c.run.judge.succeeded(err, "client %d opens a log", c.index) {
		return
	}
	c.logs[f.room] = log
	if f.reaches(c.index) {
		go c.readLog(log)
	}
}

func (c *client) readLog(log *host.RoomLog) {
	for item, err := range log.Read(c.run.ctx, host.RoomLogReadOptions{}) {
		if !c.run.judge.succeeded(err, "client %d reads a log", c.index) {
			return
		}
		switch item.Type {
		case host.LogEntry:
			c.onBytes(item.Bytes())
		case host.LogGap:
			c.run.judge.report(ruleGap, "client %d has a gap in a log", c.index)
		}
	}
}

func (c *client) onBytes(message []byte) {
	if c.run.story.fast {
		c.run.checkSpeed(message)
	}
	c.run.judge.received(c.index, message)
}

func (c *client) onMessage(m *host.Message) {
	if m.IsBytes() {
		c.onBytes(m.Bytes())
	} else {
		c.onProbe(m.Bytes())
	}
}

func (c *client) onJob(job *host.Delivered) error {
	c.onBytes(job.Body)
	return nil
}

func (c *client) onStream(stream *host.IncomingStream) error {
	content, err := io.ReadAll(stream)
	if c.run.judge.succeeded(err, "client %d reads a stream", c.index) {
		c.onBytes(content)
	}
	return err
}

func (c *client) watchRoom(room *host.Room, onMessage func([]byte)) {
	judge := c.run.judge
	for event := range room.Events(c.run.ctx) {
		switch e := event.(type) {
		case *host.RoomMessage:
			onMessage(e.Bytes())
		case *host.MemberLeft:
			judge.report(ruleMember, "%s left %s as %s", e.Member.Address, room.Name(), e.Reason)
		case *host.RoomGap:
			judge.report(ruleGap, "client %d has a gap in %s", c.index, room.Name())
		}
	}
	judge.report(ruleMember, "client %d is no longer in %s: %v", c.index, room.Name(), room.Err())
}

func (c *client) watchRuntime() {
	for event := range c.Events(c.run.ctx) {
		switch e := event.(type) {
		case host.NodeChanged:
			c.onNodeChanged(e)
		case host.Gap, host.Reset:
			c.run.judge.report(ruleGap, "client %d: %T %+v", c.index, e, e)
		}
	}
}

func (c *client) onNodeChanged(e host.NodeChanged) {
	c.mu.Lock()
	defer c.mu.Unlock()
	wasCut := !c.cutAt.IsZero()
	switch e.Status {
	case "live":
		if wasCut && c.backAt.IsZero() {
			c.backAt = time.Now()
		}
	case "disconnected", "failed":
		c.losses++
		if !wasCut || c.losses > 1 {
			c.run.judge.report(ruleSocket, "client %d lost its socket as %s: %v", c.index, e.Reason, e.Err)
		}
	}
}

func (c *client) cut() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cutAt = time.Now()
	c.router.Cut()
}

// connectedSince returns when the client was back after the story broke its socket, or else the zero time.
func (c *client) connectedSince() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.backAt
}
