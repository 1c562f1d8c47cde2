package workers

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn/natstest"
)

func TestABucketKeepsNamesAndRemovals(t *testing.T) {
	conn := natstest.Single(t).Connect("localhost")
	entries := map[string]bool{"chat-1": true, "/chat-2": true, "/chat-3": true}
	store := NewBucketStore(conn, nil).(*bucketStore)
	testbed.Check(t, store.Change(t.Context(), entries))
	testbed.Check(t, store.Change(t.Context(), map[string]bool{"/chat-3": false}))
	delete(entries, "/chat-3")
	if loaded, err := NewBucketStore(conn, nil).Load(t.Context()); err != nil || !maps.Equal(loaded, entries) {
		t.Errorf("got %v and %v", loaded, err)
	}
}

// A limitedAccount claims to have one stream, and counts how often it is asked.
type limitedAccount struct {
	jetstream.JetStream
	maxStreams, asked int
}

func (a *limitedAccount) AccountInfo(context.Context) (*jetstream.AccountInfo, error) {
	a.asked++
	info := new(jetstream.AccountInfo)
	info.Streams = 1
	info.Limits.MaxStreams = a.maxStreams
	return info, nil
}

func TestWithoutRoomForTheBucketTheListIsKeptInMemory(t *testing.T) {
	conn := natstest.Single(t).Connect("localhost")
	account := &limitedAccount{JetStream: conn.JetStream, maxStreams: 1}
	conn.JetStream = account
	store := NewBucketStore(conn, []string{conn.BucketStream(bucketPurpose)}).(*bucketStore)
	d := New("localhost", slog.New(slog.DiscardHandler))
	d.UseStore(store)
	l := d.listeners
	for _, name := range []string{"chat-1", "chat-2", "chat-3"} {
		l.set(name, true)
	}
	l.set("chat-3", false)
	testbed.Check(t, d.Remove(t.Context(), "chat-2"))
	if err := l.sync(t.Context()); !errors.Is(err, errNoRoom) || l.durable() || account.asked != 1 {
		t.Errorf("got %v after %d questions; durable: %t", err, account.asked, l.durable())
	}
	want := map[string]bool{"chat-1": true, "/chat-2": true}
	if !maps.Equal(l.names, want) || !maps.Equal(l.unsaved, want) {
		t.Errorf("listed are %v, and unsaved %v", l.names, l.unsaved)
	}

	account.maxStreams = 2
	store.refusedAt = time.Now().Add(-refusalTime)
	testbed.Check(t, l.sync(t.Context()))
	if !maps.Equal(store.names, want) || !l.durable() || !slices.Contains(l.list(), "chat-1") {
		t.Errorf("with room, %v are stored; durable: %t", store.names, l.durable())
	}
}
