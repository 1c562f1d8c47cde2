package natsconn

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
)

// AskLeaders asks the leader of each stream for its state, and returns the answers by stream name. It omits streams
// whose leader does not answer.
func (c *Conn) AskLeaders(ctx context.Context, streams []string) map[string]*jetstream.StreamInfo {
	var mu sync.Mutex
	var group sync.WaitGroup
	answers := map[string]*jetstream.StreamInfo{}
	for _, name := range streams {
		group.Go(func() {
			stream, err := c.JetStream.Stream(ctx, name)
			if err != nil {
				return
			}
			// During an election any replica may answer, even an empty one.
			info := stream.CachedInfo()
			if c.Replicas == 1 || info.Cluster != nil && info.Cluster.LeaderSince != nil {
				mu.Lock()
				defer mu.Unlock()
				answers[name] = info
			}
		})
	}
	group.Wait()
	return answers
}

// StepDown asks the external server of this connection to give up the leadership of these streams. It reports whether
// the server led any.
func (c *Conn) StepDown(ctx context.Context, streams []string) (led bool) {
	for name, info := range c.AskLeaders(ctx, streams) {
		if info.Cluster != nil && len(info.Cluster.Replicas) > 0 &&
			info.Cluster.Leader == c.NATS.ConnectedServerName() {
			c.MoveLeader(name, "")
			led = true
		}
	}
	return led
}

// MoveLeader asks a stream's leader to pass the leadership to the server named successor, or to any follower if that is
// "". The caller sees the result when it next calls AskLeaders.
func (c *Conn) MoveLeader(stream, successor string) {
	var body []byte
	if successor != "" {
		request := server.JSApiLeaderStepdownRequest{Placement: &server.Placement{Preferred: successor}}
		body, _ = json.Marshal(request) // it holds only strings
	}
	// NATS ignores a request without a reply subject.
	_ = c.NATS.PublishRequest(fmt.Sprintf(server.JSApiStreamLeaderStepDownT, stream), c.NATS.NewInbox(), body)
}
