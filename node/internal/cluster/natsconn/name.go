package natsconn

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
)

// nodeBucket holds, under each member's peer id, its name and a random suffix for each start.
const nodeBucket = "node"

func nameKey(id string) string { return "member." + id }

var errReplaced = errors.New("this member has left the cluster, because another has started with its --cluster-member")

// ClaimName stores the member's name, which NATS forgets while a member is down. Until ctx ends, a goroutine closes the
// server if another server claims the name. That is needed because Admit cannot see a member that is paused or cut off,
// and the two servers would share one vote.
func (s *Server) ClaimName(ctx context.Context, c *Conn) error {
	bucket, err := c.Bucket(ctx, jetstream.KeyValueConfig{Bucket: nodeBucket})
	if err != nil {
		return err
	}
	name := s.options.ServerName
	key := nameKey(peerID(name))
	claim := name + suffixMark + rand.Text()
	revision := uint64(0)
	err = Retry(ctx, func(ctx context.Context) (err error) {
		revision, err = bucket.PutString(ctx, key, claim)
		return err
	})
	if err != nil {
		return fmt.Errorf("store the member's name: %w", err)
	}
	go func() {
		for ticks := time.Tick(checkInterval); ; {
			select {
			case <-ticks:
			case <-ctx.Done():
				return
			}
			if latest := latestClaim(ctx, c, key); latest.Sequence > revision && string(latest.Data) != claim {
				s.log.logger.Error(errReplaced.Error())
				s.replaced.Store(true)
				s.Close()
				return
			}
		}
	}()
	return nil
}

// Replaced returns an error once another server has claimed this one's name.
func (s *Server) Replaced() error {
	if s.replaced.Load() {
		return errReplaced
	}
	return nil
}

// latestClaim returns the latest claim of a name, or the zero value on failure. It asks the leader, since a replaced
// member's own replica may never get the claim.
func latestClaim(ctx context.Context, c *Conn, key string) server.StoredMsg {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var answer struct{ Message server.StoredMsg }
	bucket := c.Name(nodeBucket)
	request := fmt.Appendf(nil, `{"last_by_subj":"$KV.%s.%s"}`, bucket, key)
	if reply, err := c.NATS.RequestWithContext(ctx, fmt.Sprintf(server.JSApiMsgGetT, "KV_"+bucket), request); err == nil {
		_ = json.Unmarshal(reply.Data, &answer)
	}
	return answer.Message
}

// storedName returns the name with a peer id, or "". It asks any replica, since the bucket may have no leader.
func storedName(ctx context.Context, c *Conn, id string) (name string) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	subject := fmt.Sprintf("%sDIRECT.GET.KV_%s.$KV.%[2]s.%s", jetstream.DefaultAPIPrefix, c.Name(nodeBucket),
		nameKey(id))
	_ = Retry(ctx, func(ctx context.Context) error {
		reply, err := c.NATS.RequestWithContext(ctx, subject, nil)
		if err == nil {
			name = memberName(string(reply.Data))
		}
		return err
	})
	return name
}

// peerID returns the id under which JetStream stores a server's name. nats-server does not export the function.
func peerID(name string) string {
	const digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	hash := sha256.Sum256([]byte(name))
	for i, b := range hash {
		hash[i] = digits[int(b)%len(digits)]
	}
	return string(hash[:8])
}
