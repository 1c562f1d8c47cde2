package durable

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/node/internal/storage/blob"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// A blobStream is a blob.Stream in JetStream. Unlike a key-value bucket, which indexes each key, it costs NATS no
// memory for each message.
type blobStream struct {
	stream   stream
	subject  string
	replicas int
	space    *space // shared with the journal; nil if the stream is only read
}

// ReadBlobs returns the stream of a journal's blobs, for reading while no node runs.
func ReadBlobs(js jetstream.JetStream, o Options) blob.Stream { return newBlobStream(js, o, nil) }

func newBlobStream(js jetstream.JetStream, o Options, space *space) *blobStream {
	return &blobStream{newStream(js, o.BlobStream, o), o.BlobSubject, o.Replicas, space}
}

func (b *blobStream) String() string { return "the stream " + b.stream.name }

func (b *blobStream) Limits() (maxMessage int, settle time.Duration) {
	if b.replicas > 1 {
		settle = settleTime
	}
	return b.stream.maxPayload(), settle
}

func (b *blobStream) Create(ctx context.Context) error {
	_, err := b.stream.js.Stream(ctx, b.stream.name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		config := b.stream.config(b.replicas)
		config.Subjects = []string{b.subject}
		// This is the shortest window that NATS allows. At each start, NATS reads all messages within the window.
		config.Duplicates = 100 * time.Millisecond
		_, err = natsconn.CreateStream(ctx, b.stream.js, config, natsconn.BlobShare)
	}
	if err != nil {
		return err
	}
	return b.stream.storeSettings(ctx)
}

func (b *blobStream) State(ctx context.Context) (blob.State, error) {
	handle, err := b.stream.js.Stream(ctx, b.stream.name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return blob.State{}, nil
	} else if err != nil {
		return blob.State{}, err
	}
	info := handle.CachedInfo()
	return blob.State{Messages: info.State.Msgs, First: info.State.FirstSeq, Last: info.State.LastSeq}, hasLeader(info)
}

// Put refuses to use the disk's reserve, even in the middle of a blob that was admitted.
func (b *blobStream) Put(ctx context.Context, message []byte) (uint64, error) {
	if free, reserve := b.space.get(); free-int64(len(message)) < reserve {
		return 0, journal.ErrDiskFull
	}
	return b.PutInReserve(ctx, message)
}

func (b *blobStream) PutInReserve(ctx context.Context, message []byte) (uint64, error) {
	if err := b.space.claim(len(message)); err != nil {
		return 0, err
	}
	ack, err := b.stream.js.PublishMsg(ctx, &nats.Msg{Subject: b.subject, Data: message})
	if err != nil {
		return 0, err
	}
	return ack.Sequence, nil
}

// Get asks any replica, and the leader if that one lacks the message or is slow.
func (b *blobStream) Get(ctx context.Context, sequence uint64) ([]byte, error) {
	b.stream.willRead(sequence, sequence)
	quick, cancel := context.WithTimeout(ctx, firstTimeout)
	defer cancel()
	m, err := b.stream.js.Conn().RequestWithContext(quick, jetstream.DefaultAPIPrefix+"DIRECT.GET."+b.stream.name,
		fmt.Appendf(nil, `{"seq":%d}`, sequence))
	if err == nil && len(m.Data) > 0 {
		return m.Data, nil
	}
	data, err := b.stream.getMessage(ctx, sequence)
	if errors.Is(err, ErrDamaged) || hasCode(err, jetstream.JSErrCodeStreamNotFound) {
		err = fmt.Errorf("%w: message %d of %v is missing or unreadable", ErrDamaged, sequence, b)
	}
	return data, err
}

// Delete removes a message. That needs disk space, because NATS writes a marker and may rewrite the rest of the file.
func (b *blobStream) Delete(ctx context.Context, sequence uint64) error {
	b.space.prepare(blob.FileSize / 2)
	if err := b.space.claim(0); err != nil {
		return err
	}
	b.stream.willRead(sequence, sequence)
	_, err := b.stream.ask(ctx, "STREAM.MSG.DELETE.", fmt.Appendf(nil, `{"seq":%d,"no_erase":true}`, sequence))
	if hasCode(err, jetstream.ErrorCode(server.JSStreamMsgDeleteFailedF)) ||
		// These codes do not tell whether the message is gone.
		hasCode(err, jetstream.ErrorCode(server.JSSequenceNotFoundErrF)) {
		if _, gone := b.stream.getMessage(ctx, sequence); errors.Is(gone, ErrDamaged) {
			return nil
		}
	} else if hasCode(err, jetstream.JSErrCodeStreamNotFound) {
		return nil
	}
	return err
}
