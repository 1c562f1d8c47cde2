// Package measure is the Go counterpart of bench/page/bench.js. It times hyroute, pion and NATS with the same loops.
package measure

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/remote"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// What a message is stands in its byte 0, its number in bytes 4 to 7.
const (
	numbered = iota
	last
	ping
	pong
	_
	lone
)

// options are what an end opens its subject with.
type options struct {
	Subject          string // pion, nats-go, hyroute-pion, or any other for hyroute by the relay
	Role, Room, Peer string
	Host             string
	Port             int
	Direct           bool   // hyroute uses the direct path, whatever the subject
	Encryption       string // of hyroute; empty means the default
}

// way is an open subject.
type way interface {
	// send gives a message on, and waits where the sender must.
	send(message []byte) error
	// address is what the other end needs to find this one, if it needs anything.
	address() string
}

// An awaiter is a way whose sender can wait for delivery, and for a reply.
type awaiter interface {
	post(ctx context.Context, message []byte) error
	request(ctx context.Context, message []byte) error
}

// End is one of the two that talk.
type End struct {
	way      way
	transfer transfer

	pongs chan struct{}
	seen  *seen
}

// seen is what came of a blast. Only the receiving goroutine writes it until all is closed.
type seen struct {
	count, wanted, disorder, next int
	bytes, direct                 int
	first, last                   time.Time
	all                           chan struct{}
}

// New returns an end that has no subject yet.
func New() *End { return &End{pongs: make(chan struct{}, 1)} }

// Call is a remote.Handler. Arguments and results are those of the page.
func (e *End) Call(ctx context.Context, c remote.Call) (any, error) {
	switch c.Name {
	case "open":
		return remote.With(c, func(o options) (any, error) { return e.open(ctx, o) })
	case "trips":
		return remote.With(c, func(a load) (any, error) { return e.trips(ctx, a.Count, a.Warm, a.Size) })
	case "repeat":
		return remote.With(c, func(a load) (any, error) { return e.repeat(ctx, a.Call, a.Length*time.Millisecond) })
	case "blast":
		return remote.With(c, func(a load) (any, error) { return e.blast(a.Size, a.Length*time.Millisecond) })
	case "expect":
		e.seen = &seen{wanted: -1, all: make(chan struct{})}
		return true, nil
	case "received":
		return e.received(ctx)
	}
	return e.transfer.call(ctx, e, c)
}

type load struct {
	Count, Warm, Size int
	Call              string
	Length            time.Duration `json:"ms"`
}

func (e *End) open(ctx context.Context, o options) (address string, err error) {
	switch o.Subject {
	case "pion":
		e.way, err = openChannel(ctx, o, e.receive)
	case "nats-go":
		e.way, err = connectNATS(o)
	default:
		e.way, err = openHyroute(ctx, o, o.Direct || o.Subject == "hyroute-pion", e.receive)
	}
	if err != nil {
		return "", err
	}
	return e.way.address(), nil
}

func message(kind byte, number, size int) []byte {
	m := make([]byte, size)
	m[0] = kind
	binary.BigEndian.PutUint32(m[4:], uint32(number))
	return m
}

// receive takes one message after the other.
func (e *End) receive(m []byte, direct bool) {
	number := int(binary.BigEndian.Uint32(m[4:]))
	switch m[0] {
	case numbered:
		s := e.seen
		s.last = time.Now()
		if s.count == 0 {
			s.first = s.last
		}
		s.bytes += len(m)
		if direct {
			s.direct++
		}
		if number != s.next {
			s.disorder++
		}
		s.next = number + 1
		if s.count++; s.count == s.wanted {
			close(s.all)
		}
	case last:
		s := e.seen
		s.wanted = number
		if s.count >= number {
			close(s.all)
		}
	case ping:
		// Nothing is written to whom could be told; the other end misses the answer.
		_ = e.way.send(message(pong, number, len(m)))
	case pong:
		e.pongs <- struct{}{}
	}
}

func (e *End) trip(ctx context.Context, ping []byte) error {
	if err := e.way.send(ping); err != nil {
		return err
	}
	select {
	case <-e.pongs:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (e *End) repeat(ctx context.Context, call string, length time.Duration) (any, error) {
	once, kind := e.trip, byte(ping)
	if w, ok := e.way.(awaiter); ok && call == "post" {
		once, kind = w.post, lone
	} else if ok && call == "request" {
		once, kind = w.request, lone
	} else if call != "trip" {
		return nil, fmt.Errorf("this subject has no call %q", call)
	}
	count, begun := 0, time.Now()
	for ; time.Since(begun) < length; count++ {
		if err := once(ctx, message(kind, 0, 64)); err != nil {
			return nil, err
		}
	}
	return map[string]any{"count": count, "seconds": time.Since(begun).Seconds()}, nil
}

func (e *End) trips(ctx context.Context, count, warm, size int) (map[string]float64, error) {
	took := make([]time.Duration, 0, count)
	var begun, before time.Time
	for i := -warm; i < count; i++ {
		if i == 0 {
			begun = time.Now()
			before = begun
		}
		if err := e.trip(ctx, message(ping, 0, size)); err != nil {
			return nil, err
		}
		if i >= 0 {
			now := time.Now()
			took = append(took, now.Sub(before))
			before = now
		}
	}
	ms := func(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e6 }
	mean := ms(before.Sub(begun)) / float64(count)
	slices.Sort(took)
	return map[string]float64{"mean": mean, "p50": ms(took[count/2]), "p99": ms(took[count*99/100]), "most": ms(took[count-1])}, nil
}

func (e *End) blast(size int, length time.Duration) (sent int, err error) {
	for begun := time.Now(); sent%16 != 0 || time.Since(begun) < length; sent++ {
		if err := e.way.send(message(numbered, sent, size)); err != nil {
			return 0, err
		}
	}
	return sent, e.way.send(message(last, sent, 64))
}

func (e *End) received(ctx context.Context) (any, error) {
	ctx, stop := context.WithTimeout(ctx, timeouts.Scale(30*time.Second))
	defer stop()
	s := e.seen
	select {
	case <-s.all:
	case <-ctx.Done():
		return nil, fmt.Errorf("not all messages of a blast came: %w", ctx.Err())
	}
	return map[string]any{"count": s.count, "wanted": s.wanted, "disorder": s.disorder, "bytes": s.bytes, "direct": s.direct, "seconds": s.last.Sub(s.first).Seconds()}, nil
}
