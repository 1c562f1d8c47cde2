package natsconn

import (
	"context"
	"sync"

	"github.com/nats-io/nats.go/jetstream"
)

// AskLeaders returns what their leaders say about streams, by name. It leaves out those whose leader does not answer.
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
