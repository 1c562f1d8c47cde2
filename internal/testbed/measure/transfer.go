package measure

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/remote"
)

const (
	chatSize     = 64
	chatInterval = 100 * time.Millisecond
)

// transfer sends or receives one file with hyroute, as bench/page/bulk.js does. Times are in ms since 1970.
type transfer struct {
	hyroute *runtime
	file    *os.File

	mu       sync.Mutex
	digest   []byte // of the file that was made or received
	failure  error
	arrived  int64
	wholeAt  float64
	requests []*chatRequest
}

type chatRequest struct{ sent, settled float64 }

func wallClock() float64 { return float64(time.Now().UnixMicro()) / 1000 }

func (t *transfer) call(ctx context.Context, e *End, c remote.Call) (any, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch c.Name {
	case "bulk.open":
		return remote.With(c, func(o options) (any, error) { return t.open(ctx, e, o) })
	case "bulk.watchChannels":
		return true, nil // the receiver knows its progress
	case "bulk.makeFile":
		return remote.With(c, func(size int64) (any, error) { return true, t.makeFile(size) })
	case "bulk.hash":
		return t.digest, nil
	case "bulk.startFile":
		go t.send(ctx)
		go t.chat(ctx)
		return wallClock(), nil
	case "bulk.sending":
		return struct{}{}, t.failure
	case "bulk.receiving":
		return t.receiving(), nil
	case "bulk.chatDelays":
		return t.chatDelays(), nil
	}
	return nil, remote.ErrUnknownCall
}

func (t *transfer) open(ctx context.Context, e *End, o options) (address string, err error) {
	t.hyroute, err = openHyroute(ctx, o, o.Direct, e.receive)
	if err != nil {
		return "", err
	}
	t.hyroute.me.HandleStreams(t.receive)
	return t.hyroute.address(), nil
}

// makeFile writes a file of random bytes, which has no name and so ends with the process.
func (t *transfer) makeFile(size int64) (err error) {
	t.file, err = os.CreateTemp("", "transfer")
	if err != nil {
		return err
	}
	digest := sha256.New()
	_, writeErr := io.CopyN(io.MultiWriter(t.file, digest), rand.Reader, size)
	_, seekErr := t.file.Seek(0, io.SeekStart)
	t.digest = digest.Sum(nil)
	return errors.Join(writeErr, seekErr, os.Remove(t.file.Name()))
}

func (t *transfer) send(ctx context.Context) {
	_, err := t.hyroute.me.SendStream(ctx, t.hyroute.other, t.file, host.StreamOptions{})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failure = err
}

func (t *transfer) receive(s *host.IncomingStream) error {
	s.Progress = func(bytes, _ int64) {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.arrived = bytes
	}
	digest := sha256.New()
	if _, err := io.Copy(digest, s); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.digest = digest.Sum(nil)
	t.wholeAt = wallClock()
	return nil
}

func (t *transfer) receiving() map[string]any {
	if t.wholeAt > 0 {
		return map[string]any{"at": t.wholeAt, "bytes": t.arrived, "whole": true}
	}
	return map[string]any{"at": wallClock(), "bytes": t.arrived}
}

// chat sends requests at even intervals, without waiting for the replies, until ctx ends.
func (t *transfer) chat(ctx context.Context) {
	ticks := time.Tick(chatInterval)
	for {
		select {
		case <-ticks:
			go t.request(ctx)
		case <-ctx.Done():
			return
		}
	}
}

func (t *transfer) request(ctx context.Context) {
	r := &chatRequest{sent: wallClock()}
	t.mu.Lock()
	t.requests = append(t.requests, r)
	t.mu.Unlock()
	_ = t.hyroute.request(ctx, make([]byte, chatSize)) // a timeout counts as a delay of that length
	t.mu.Lock()
	defer t.mu.Unlock()
	r.settled = wallClock()
}

// chatDelays returns the round trips of the chat. A request that is still unanswered counts with its age.
func (t *transfer) chatDelays() (delays []float64) {
	for _, r := range t.requests {
		until := r.settled
		if until == 0 {
			until = wallClock()
		}
		delays = append(delays, until-r.sent)
	}
	return delays
}
