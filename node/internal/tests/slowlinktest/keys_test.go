package slowlinktest

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

// A bottleneck decides where latest values wait and are replaced.
type bottleneck string

const (
	atRateLimit bottleneck = "rate limit"
	atUplink    bottleneck = "uplink"
	atDownlink  bottleneck = "downlink"
	atReader    bottleneck = "reader"
)

const keyRounds = 16 // how often the bottleneck can move all keys while they are counted

// A keyStory has a member that updates many keys in each tick, faster than a bottleneck moves them.
type keyStory struct {
	bottleneck bottleneck
	link       testbed.Shape
	keys, size int
	overload   int // ticks in the time that all keys need
	unordered  bool
	copies     bool // see profile
	secret     bool
}

func TestEachKeyGetsItsShare(t *testing.T) {
	tier.Integration(t)
	forSteadySeeds(t, func(t *testing.T, g *generator) {
		s := keyStory{link: g.steadyLink(), keys: g.spread(20, 80), size: g.spread(200, 8000), overload: g.spread(2, 12)}
		s.bottleneck = []bottleneck{atRateLimit, atUplink, atDownlink, atReader}[g.IntN(4)]
		s.unordered = g.oneIn(2)
		s.copies = g.oneIn(3)
		s.secret = g.oneIn(4)
		t.Logf("%+v", s)
		s.play(t)
	})
}

// valueTime returns how long the bottleneck needs for one value.
func (s keyStory) valueTime() time.Duration {
	if s.bottleneck == atUplink || s.bottleneck == atDownlink {
		return s.link.Duration(s.size)
	}
	return 20 * time.Millisecond
}

func (s keyStory) play(t *testing.T) {
	settings := new(destinations.Config)
	if s.bottleneck == atRateLimit {
		settings.Limits.PerConnection.MessagesPerSecond = int(time.Second / s.valueTime())
	}
	node := bubble.Start(t, server.Config{Settings: settings})
	receiver := s.join(t, node, atDownlink)
	sender := s.join(t, node, atUplink)
	round := time.Duration(s.keys) * s.valueTime()
	updates := make([]atomic.Int64, s.keys)
	newest := make([]atomic.Uint64, s.keys)
	go s.read(t, receiver, updates, newest)
	ctx, stop := context.WithCancel(t.Context())
	sent := make(chan []uint64)
	go func() { sent <- s.write(ctx, t, sender, round/time.Duration(s.overload)) }()
	time.Sleep(keyRounds * round / 2) // the first windows take all values
	if s.bottleneck == atUplink && s.unordered {
		time.Sleep(2 * keyRounds * round) // they drain slowly beside early copies
	}
	checkShares(t, updates, s.keys, keyRounds*round)
	stop()
	last := <-sent
	time.Sleep(time.Minute + 4*keyRounds*round)
	for key, want := range last {
		if got := newest[key].Load(); got != want {
			t.Fatalf("key %d ends with message %d, want %d", key, got, want)
		}
	}
}

// join connects a member, whose link is slow if the story has that bottleneck.
func (s keyStory) join(t *testing.T, node *bubble.Node, slowIf bottleneck) *host.Room {
	var link testbed.Shape
	if s.bottleneck == slowIf {
		link = s.link
	}
	var options host.JoinOptions
	if s.copies {
		options.DirectLimit = new(16)
	}
	if s.secret {
		options.Secret = "a secret of enough bytes"
	}
	room, err := connectBehind(node, link, host.Options{}).Join(t.Context(), "keys", options)
	testbed.Check(t, err)
	return room
}

// write numbers all its messages, and returns the last number of each key. Every fourth tick has an ordinary message.
func (s keyStory) write(ctx context.Context, t *testing.T, room *host.Room, tick time.Duration) []uint64 {
	last := make([]uint64, s.keys)
	var number uint64
	next := func(key, size int) []byte {
		number++
		b := bytes.Clone(filler[:size])
		binary.BigEndian.PutUint64(b, number)
		b[8] = byte(key)
		return b
	}
	// A game does not wait for the room's window. Broadcast has queued its value when virtual time moves.
	broadcast := func(value any) {
		go func() {
			if err := room.Broadcast(t.Context(), value); err != nil && t.Context().Err() == nil {
				t.Error(err)
			}
		}()
		time.Sleep(time.Nanosecond)
	}
	for ticks := 0; ctx.Err() == nil; ticks++ {
		for key := range s.keys {
			value := host.Latest{Key: fmt.Sprint(key), Value: next(key, s.size)}
			last[key] = number
			if s.unordered {
				broadcast(host.Unordered(value))
			} else {
				broadcast(value)
			}
		}
		if ticks%4 == 0 {
			broadcast(next(0, 9))
		}
		time.Sleep(tick)
	}
	return last
}

// read counts the updates of each key, and checks the order of all messages.
func (s keyStory) read(t *testing.T, room *host.Room, updates []atomic.Int64, newest []atomic.Uint64) {
	var ordered uint64
	for event := range room.Events(t.Context()) {
		m, ok := event.(*host.RoomMessage)
		if !ok {
			if _, gap := event.(*host.RoomGap); gap {
				t.Error("the receiver has a gap")
			}
			continue
		}
		number := binary.BigEndian.Uint64(m.Bytes())
		var previous uint64
		if key := m.Bytes()[8]; m.Latest != "" {
			updates[key].Add(1)
			previous = newest[key].Swap(number)
		}
		if m.Latest == "" || !s.unordered {
			previous = ordered
			ordered = number
		}
		if number <= previous {
			t.Errorf("message %d came after %d", number, previous)
		}
		if s.bottleneck == atReader {
			time.Sleep(s.valueTime())
		}
	}
}
