package natsconn

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	// assumedStorage is the limit that is assumed for an account that has none.
	assumedStorage = 2 << 30
	minStreamBytes = 64 << 10
)

// A Share is the part of an account's unreserved storage that a new stream takes if the account requires max_bytes.
// The zero value is enough for a few small values.
type Share float64

// The shares of the streams that grow.
const (
	RegistryShare Share = 1. / 8
	ObjectsShare  Share = 1. / 64
	JournalShare  Share = 3. / 4
	BlobShare     Share = 3. / 4
)

// Storage is what an account allows, in bytes of one replica.
type Storage struct {
	Limit, StreamLimit int64 // not positive if there is none
	Used, Reserved     int64
	MaxBytesRequired   bool
}

// AccountStorage returns the limits that apply to streams with this many replicas.
func AccountStorage(ctx context.Context, js jetstream.JetStream, replicas int) (Storage, error) {
	info, err := js.AccountInfo(ctx)
	if err != nil {
		return Storage{}, err
	}
	copies := int64(max(replicas, 1))
	tier, tiered := info.Tiers[fmt.Sprint("R", copies)]
	limit := tier.Limits.MaxStore
	if !tiered { // only a tier's limit counts all replicas as one
		tier = info.Tier
		limit = info.Limits.MaxStore / copies
	}
	return Storage{
		Limit: limit, StreamLimit: tier.Limits.StoreMaxStreamBytes, MaxBytesRequired: tier.Limits.MaxBytesRequired,
		Used: int64(tier.Store) / copies, Reserved: int64(tier.ReservedStore),
	}, nil
}

func (s Storage) maxBytes(share Share) int64 {
	available := s.Limit - s.Reserved
	if s.Limit <= 0 {
		available = assumedStorage
	}
	size := max(int64(float64(available)*float64(share)), minStreamBytes)
	if s.StreamLimit > 0 {
		return min(size, s.StreamLimit)
	}
	return size
}

// MissingStreams returns those of some streams that do not exist, and how many more the account's max_streams allows.
// Without such a limit, it looks for none.
func (c *Conn) MissingStreams(ctx context.Context, names []string) (missing []string, allowed int, err error) {
	info, err := c.JetStream.AccountInfo(ctx)
	if err != nil {
		return nil, 0, err
	}
	tier, tiered := info.Tiers[fmt.Sprint("R", max(c.Replicas, 1))]
	if !tiered {
		tier = info.Tier
	}
	if tier.Limits.MaxStreams <= 0 {
		return nil, math.MaxInt, nil
	}
	for _, name := range names {
		_, err := c.JetStream.Stream(ctx, name)
		if errors.Is(err, jetstream.ErrStreamNotFound) {
			missing = append(missing, name)
		} else if err != nil {
			return nil, 0, err
		}
	}
	return missing, max(tier.Limits.MaxStreams-tier.Streams, 0), nil
}

// CreateStream creates a stream, with max_bytes only if the account requires that.
func CreateStream(
	ctx context.Context, js jetstream.JetStream, c jetstream.StreamConfig, share Share,
) (jetstream.Stream, error) {
	return createWithin(ctx, js, c.Replicas, share, func(maxBytes int64) (jetstream.Stream, error) {
		c.MaxBytes = maxBytes
		return js.CreateStream(ctx, c)
	})
}

// CreateBucket is CreateStream for a key-value bucket.
func CreateBucket(
	ctx context.Context, js jetstream.JetStream, c jetstream.KeyValueConfig, share Share,
) (jetstream.KeyValue, error) {
	return createWithin(ctx, js, c.Replicas, share, func(maxBytes int64) (jetstream.KeyValue, error) {
		c.MaxBytes = maxBytes
		return js.CreateKeyValue(ctx, c)
	})
}

func createWithin[T any](
	ctx context.Context, js jetstream.JetStream, replicas int, share Share, create func(maxBytes int64) (T, error),
) (T, error) {
	created, err := create(0)
	if !hasCode(err, server.JSStreamMaxBytesRequired) {
		return created, err
	}
	storage, err := AccountStorage(ctx, js, replicas)
	if err != nil {
		return created, err
	}
	for size := storage.maxBytes(share); ; size /= 2 { // clients cannot see how much the servers have left
		switch created, err = create(size); {
		case errors.Is(err, jetstream.ErrStreamNameAlreadyInUse), errors.Is(err, jetstream.ErrBucketExists):
			return created, ErrTryAgain // another node chose another size
		case !lacksStorage(err) || size/2 < minStreamBytes:
			return created, err
		}
	}
}

// lacksStorage says whether a stream was refused for its size. A cluster has one code for all failures to place one.
func lacksStorage(err error) bool {
	return hasCode(err, server.JSStorageResourcesExceededErr) ||
		hasCode(err, server.JSClusterNoPeersErrF) && strings.Contains(err.Error(), "insufficient storage")
}

func hasCode(err error, codes ...server.ErrorIdentifier) bool {
	refusal, ok := errors.AsType[*jetstream.APIError](err)
	return ok && slices.Contains(codes, server.ErrorIdentifier(refusal.ErrorCode))
}
