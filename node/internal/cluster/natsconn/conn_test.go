package natsconn_test

import (
	"context"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn/natstest"
)

// put stores a value and returns its revision.
func put(t *testing.T, c *natsconn.Conn) (revision uint64) {
	t.Helper()
	bucket, err := c.Bucket(t.Context(), jetstream.KeyValueConfig{Bucket: "test"})
	if err == nil {
		err = natsconn.Retry(t.Context(), func(ctx context.Context) error {
			revision, err = bucket.PutString(ctx, "key", "value")
			return err
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return revision
}

func TestDomainsHaveDistinctNames(t *testing.T) {
	s, seen := natstest.Single(t), map[string]bool{}
	for _, domain := range []string{"a.b", "a_b", "a-b", "a.b:80", "[::1]"} {
		c := s.Connect(domain)
		put(t, c)
		if seen[c.Name("test")] {
			t.Errorf("%s shares the name %s", domain, c.Name("test"))
		}
		seen[c.Name("test")] = true
	}
}

func TestClusterSharesBuckets(t *testing.T) {
	tier.Integration(t)
	var last uint64
	for _, s := range natstest.Cluster(t) {
		c := s.Connect("example.org")
		revision := put(t, c)
		if revision <= last || c.Replicas != 3 {
			t.Errorf("revision %d after %d, with %d replicas", revision, last, c.Replicas)
		}
		last = revision
	}
}
