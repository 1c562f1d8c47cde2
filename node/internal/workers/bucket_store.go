package workers

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
)

const (
	bucketPurpose = "objects"
	bucketTimeout = 10 * time.Second // for each request
	// refusalTime is how long errNoRoom is repeated without asking NATS again.
	refusalTime = time.Minute
)

// errNoRoom means that the bucket must not be created. It lasts until an operator raises the account's limit.
var errNoRoom = errors.New("the NATS account has no room for the streams")

// A bucketStore has a key for each name. It purges the keys that it removes, so that they leave no tombstone.
type bucketStore struct {
	conn   *natsconn.Conn
	needed []string // all streams of the node
	bucket jetstream.KeyValue
	stream jetstream.Stream // nil until the first use

	refusal   error // wraps errNoRoom
	refusedAt time.Time

	names   map[string]bool
	version bucketVersion // of names
}

// A bucketVersion changes with each write and each purge.
type bucketVersion struct{ lastSequence, messages uint64 }

// NewBucketStore returns the Store that the nodes of a cluster share. streams names all that they may need.
func NewBucketStore(conn *natsconn.Conn, streams []string) Store {
	return &bucketStore{conn: conn, needed: streams, names: map[string]bool{}}
}

func (s *bucketStore) open(ctx context.Context) (err error) {
	if s.stream != nil {
		return nil
	}
	if err := s.checkStreamLimit(ctx); err != nil {
		return err
	}
	s.bucket, err = s.conn.LargeBucket(ctx, jetstream.KeyValueConfig{Bucket: bucketPurpose}, natsconn.ObjectsShare)
	if err != nil {
		return err
	}
	s.stream, err = s.conn.JetStream.Stream(ctx, s.conn.BucketStream(bucketPurpose))
	return err
}

// checkStreamLimit keeps the bucket, which objects can do without, from taking the place of a stream that is created
// later, as that of closed logs is.
func (s *bucketStore) checkStreamLimit(ctx context.Context) error {
	if time.Since(s.refusedAt) < refusalTime {
		return s.refusal
	}
	missing, allowed, err := s.conn.MissingStreams(ctx, s.needed)
	if err != nil || len(missing) <= allowed {
		return err
	}
	const format = "%w %s; raise its max_streams by %d"
	problem := fmt.Errorf(format, errNoRoom, strings.Join(missing, ", "), len(missing)-allowed)
	if slices.Contains(missing, s.conn.BucketStream(bucketPurpose)) {
		s.refusal = problem
		s.refusedAt = time.Now()
		return problem
	}
	s.conn.Logger.Warn(problem.Error())
	return nil
}

func (s *bucketStore) subject(key string) string { return "$KV." + s.bucket.Bucket() + "." + key }

// Load implements Store.
func (s *bucketStore) Load(ctx context.Context) (map[string]bool, error) {
	err := s.request(ctx, s.refresh)
	return s.names, err
}

func (s *bucketStore) refresh(ctx context.Context) error {
	info, err := s.stream.Info(ctx)
	if err != nil {
		return err
	}
	version := bucketVersion{info.State.LastSeq, info.State.Msgs}
	if version == s.version {
		return nil
	}
	info, err = s.stream.Info(ctx, jetstream.WithSubjectFilter(s.subject("*")))
	if err != nil {
		return err
	}
	s.version = version
	clear(s.names)
	for subject := range info.State.Subjects {
		entry, err := entryOf(strings.TrimPrefix(subject, s.subject("")))
		if err == nil {
			s.names[entry] = true
		}
	}
	return nil
}

// keyOf returns an entry's key in the bucket. removedPrefix stays unencoded.
func keyOf(entry string) string {
	name, removed := strings.CutPrefix(entry, removedPrefix)
	key := base64.RawURLEncoding.EncodeToString([]byte(name))
	if removed {
		return removedPrefix + key
	}
	return key
}

func entryOf(key string) (string, error) {
	encoded, removed := strings.CutPrefix(key, removedPrefix)
	name, err := base64.RawURLEncoding.DecodeString(encoded)
	if removed {
		return removedPrefix + string(name), err
	}
	return string(name), err
}

// Change implements Store.
func (s *bucketStore) Change(ctx context.Context, changes map[string]bool) error {
	for name, listening := range changes {
		key := keyOf(name)
		err := s.request(ctx, func(ctx context.Context) error { return s.write(ctx, key, listening) })
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *bucketStore) write(ctx context.Context, key string, listening bool) error {
	if !listening {
		return s.stream.Purge(ctx, jetstream.WithPurgeSubject(s.subject(key)))
	}
	_, err := s.bucket.Put(ctx, key, nil)
	return err
}

// request opens the bucket if necessary, and repeats a call through an election.
func (s *bucketStore) request(ctx context.Context, call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, bucketTimeout)
	defer cancel()
	if err := s.open(ctx); err != nil {
		return err
	}
	return natsconn.Retry(ctx, call)
}
