package durable

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

// codeSequenceInFlight is JetStream's error code for an expected sequence that conflicts with a write in flight.
const codeSequenceInFlight = 10164

func hasCode(err error, code jetstream.ErrorCode) bool {
	refusal, ok := errors.AsType[*jetstream.APIError](err)
	return ok && refusal.ErrorCode == code
}

// A stream makes requests about one JetStream stream, without retries.
type stream struct {
	js         jetstream.JetStream
	name       string
	handle     jetstream.Stream
	folder     natsfiles.Folder                        // of a single node; otherwise empty
	beforeRead func(stream string, first, last uint64) // may be nil
	readError  func(since time.Time) error             // may be nil
}

func newStream(js jetstream.JetStream, name string, o Options) stream {
	s := stream{js: js, name: name, beforeRead: o.BeforeRead, readError: o.ReadError}
	if o.Replicas <= 1 {
		s.folder = natsfiles.Folder(o.Dir)
	}
	return s
}

// willRead announces a request for which NATS reads the files of those messages.
func (s *stream) willRead(first, last uint64) {
	if s.beforeRead != nil {
		s.beforeRead(s.name, first, last)
	}
}

// open finds the stream. It is created only if no record is known to have been stored.
func (s *stream) open(ctx context.Context, replicas int, stored uint64) (err error) {
	switch s.handle, err = s.js.Stream(ctx, s.name); {
	case !errors.Is(err, jetstream.ErrStreamNotFound):
		return err
	case stored > 0:
		return fmt.Errorf("%w: the stream is missing or unreadable, but had %d records", ErrDamaged, stored)
	}
	return s.createJournal(ctx, replicas)
}

func (s *stream) createJournal(ctx context.Context, replicas int) (err error) {
	config := s.config(replicas)
	config.DenyDelete = true
	s.handle, err = natsconn.CreateStream(ctx, s.js, config, natsconn.JournalShare)
	return err
}

// storeSettings has NATS write the settings of a single node's stream if they are missing. NATS leaves them out without
// an error if one call of stat fails while it creates the stream.
func (s *stream) storeSettings(ctx context.Context) error {
	if s.folder == "" {
		return nil
	}
	stored, err := s.folder.HasSettings(s.name)
	if stored || err != nil {
		return err
	}
	current, err := s.js.Stream(ctx, s.name)
	if err != nil {
		return err
	}
	_, err = s.js.UpdateStream(ctx, current.CachedInfo().Config)
	return err
}

func (s *stream) config(replicas int) jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name: s.name, Storage: jetstream.FileStorage, Replicas: replicas, Discard: jetstream.DiscardNew,
		AllowDirect:       true,
		MaxMsgsPerSubject: math.MaxInt64, // any limit selects files of 4 MiB, which a purge frees sooner than 8 MiB
	}
}

// last returns the last sequence, as the stream's leader has it.
func (s *stream) last(ctx context.Context) (uint64, error) {
	info, err := s.handle.Info(ctx)
	if err != nil {
		return 0, err
	}
	return info.State.LastSeq, hasLeader(info)
}

func hasLeader(info *jetstream.StreamInfo) error {
	if info.Config.Replicas > 1 && (info.Cluster == nil || info.Cluster.Leader == "") {
		return errors.New("the stream has no leader")
	}
	return nil
}

// get reads a chunk from the leader. The client library would ask any replica, which may be behind.
func (s *stream) get(ctx context.Context, sequence uint64) (chunk, error) {
	data, err := s.getMessage(ctx, sequence)
	if err != nil {
		return chunk{}, err
	}
	return decodeChunk(sequence, data)
}

func (s *stream) getMessage(ctx context.Context, sequence uint64) ([]byte, error) {
	s.willRead(sequence, sequence)
	asked := time.Now()
	data, err := s.ask(ctx, "STREAM.MSG.GET.", fmt.Appendf(nil, `{"seq":%d}`, sequence))
	if !hasCode(err, jetstream.JSErrCodeMessageNotFound) {
		return data, err
	}
	if s.readError != nil {
		if err := s.readError(asked); err != nil {
			return nil, fmt.Errorf("read record %d: %w", sequence, err)
		}
	}
	return nil, fmt.Errorf("%w: record %d is missing or unreadable", ErrDamaged, sequence)
}

// ask makes a request of JetStream's API about the stream, and returns the message in the answer, if any.
func (s *stream) ask(ctx context.Context, operation string, request []byte) ([]byte, error) {
	reply, err := s.js.Conn().RequestWithContext(ctx, jetstream.DefaultAPIPrefix+operation+s.name, request)
	if err != nil {
		return nil, err
	}
	var answer struct {
		Error   *jetstream.APIError
		Message struct{ Data []byte }
	}
	switch err := json.Unmarshal(reply.Data, &answer); {
	case err != nil:
		return nil, err
	case answer.Error != nil:
		return nil, answer.Error
	}
	return answer.Message.Data, nil
}

// scan reads consecutive chunks from any replica. It stops at the first problem, which the caller can diagnose with
// get. It uses a direct get because a JetStream consumer could be placed on the server whose failure caused the
// takeover.
func (s *stream) scan(ctx context.Context, from, count uint64) (chunks []chunk) {
	const maxCount, maxBytes = 4096, 4 << 20
	s.willRead(from, from+min(count, maxCount)-1)
	conn := s.js.Conn()
	inbox, err := conn.SubscribeSync(conn.NewInbox())
	if err != nil {
		return nil
	}
	defer inbox.Unsubscribe()
	request := fmt.Appendf(nil, `{"seq":%d,"batch":%d,"max_bytes":%d}`, from, min(count, maxCount), maxBytes)
	if conn.PublishRequest(jetstream.DefaultAPIPrefix+"DIRECT.GET."+s.name, inbox.Subject, request) != nil {
		return nil
	}
	for sequence := from; ; sequence++ {
		m, err := inbox.NextMsgWithContext(ctx)
		if err != nil {
			return chunks
		}
		c, err := decodeChunk(sequence, m.Data) // also fails on the empty message that ends the batch
		if err != nil {
			return chunks
		}
		chunks = append(chunks, c)
		if m.Header.Get("Nats-Num-Pending") == "" { // servers before 2.11 send only one
			return chunks
		}
	}
}

// put stores a message only if it gets that sequence.
func (s *stream) put(ctx context.Context, sequence uint64, data []byte) error {
	header := nats.Header{jetstream.ExpectedLastSeqHeader: {strconv.FormatUint(sequence-1, 10)}}
	_, err := s.js.PublishMsg(ctx, &nats.Msg{Subject: s.name, Header: header, Data: data})
	return err
}

// maxPayload returns the largest payload of a chunk. It leaves room for headers, and for the base64 in get's reply.
func (s *stream) maxPayload() int { return int(min(s.js.Conn().MaxPayload()/2, 1<<20)) }
