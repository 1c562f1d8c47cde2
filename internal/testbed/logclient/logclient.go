// Package logclient uses the logs of rooms without joining them (docs/internals/room-log-protocol.md). That makes many
// logs cheap, and leaves each repeat to the caller.
package logclient

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// Writer is the ID of each Client.
const Writer = 1 << 48

// A Client is safe for concurrent use.
type Client struct{ *host.Runtime }

// Connect connects to a node of the domain localhost.
func Connect(ctx context.Context, url string) (Client, error) {
	options := host.Options{Domain: "localhost", NoDirect: true, Encryption: host.EncryptionOff}
	runtime, err := host.Connect(ctx, url, options)
	if err != nil {
		return Client{}, err
	}
	if err = runtime.Ready(ctx); err == nil {
		_, err = runtime.Register(runtime.URL()+"/logs", nil)
	}
	if err != nil {
		go runtime.Close() // it may wait for the node
	}
	return Client{runtime}, err
}

// Refusal returns the reason for which the node has refused a request, or "".
func Refusal(err error) string {
	var answer roomwire.Answer
	if e, ok := errors.AsType[*host.Error](err); !ok || e.Answer == nil || e.Answer.JSON(&answer) != nil {
		return ""
	}
	return answer.Reason
}

// Draft returns a request for PostRequest.
func (c Client) Draft(q roomwire.LogRequest, payload []byte) host.Draft {
	to := "hyperty://localhost/" + roomwire.LogService
	return host.Draft{From: c.URL() + "/logs", To: to, Value: roomwire.EncodeLogMessage(q, payload)}
}

// Ask makes a request, and repeats it while the node says so or is away.
func (c Client) Ask(ctx context.Context, q roomwire.LogRequest, payload []byte) (roomwire.LogAnswer, []byte, error) {
	var a roomwire.LogAnswer
	request := c.Draft(q, payload)
	for start := time.Now(); ; {
		m, err := c.Runtime.Ask(ctx, request)
		if err == nil {
			payload, err = roomwire.ReadLogMessage(m.Bytes(), &a)
			return a, payload, err
		}
		if reason := Refusal(err); reason != "" && reason != "unavailable" || ctx.Err() != nil ||
			time.Since(start) > timeouts.Long {
			return a, nil, err
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// Append adds the writer's entry with this number, which counts from 1 in each log.
func (c Client) Append(ctx context.Context, room string, number int, entry string) (roomwire.LogAnswer, error) {
	q := roomwire.LogRequest{Do: roomwire.LogAppend, Room: room, Writer: Writer, First: uint64(number)}
	a, _, err := c.Ask(ctx, q, roomwire.AppendSized(nil, []byte(entry)))
	return a, err
}

// Read returns a log's snapshot, if it has one, and its entries. A snapshot must have only one part.
func (c Client) Read(ctx context.Context, room string) (items []string, _ error) {
	for q := (roomwire.LogRequest{Do: roomwire.LogRead, Room: room, Version: roomwire.LogVersion}); ; {
		a, payload, err := c.Ask(ctx, q, nil)
		if err != nil {
			return nil, err
		}
		if q.LogPosition = a.LogPosition; a.Snapshot != 0 {
			items, payload = []string{string(payload)}, nil
		}
		records, err := roomwire.ReadLogRecords(payload)
		for _, x := range records {
			q.Index += x.Skipped
			for b := x.LogBatch; len(b.Body) > 0; b, q.Index = b.Skip(1), q.Index+1 {
				if entry, _, _ := roomwire.CutSized(b.Body); x.Kind == roomwire.RecordEntries {
					items = append(items, string(entry))
				}
			}
		}
		if err != nil || q.Index >= a.End {
			return items, err
		}
	}
}

// Each calls do for the numbers below count, so many at a time. It stops at the first error.
func Each(count, atOnce int, do func(i int) error) error {
	var next atomic.Int64
	var group sync.WaitGroup
	failures := make([]error, atOnce)
	for worker := range atOnce {
		group.Go(func() {
			for i := int(next.Add(1)) - 1; i < count; i = int(next.Add(1)) - 1 {
				if failures[worker] = do(i); failures[worker] != nil {
					next.Store(int64(count))
				}
			}
		})
	}
	group.Wait()
	return errors.Join(failures...)
}
