package rooms

import (
	"encoding/hex"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/internal/feed"
)

// ageKey makes the receiver's key as old as it may get.
func (m *feedModel) ageKey() {
	m.receiver.feed.reviewKey(time.Now().Add(feed.KeyLifetime))
}

// takeKey does what a client does with a further welcome.
func (m *feedModel) takeKey(welcome *roomwire.Event) {
	if slices.Contains(m.replacedFeeds, welcome.Feed) || welcome.Feed == m.feedNumber {
		m.t.Fatalf("the feed number %d is used again", welcome.Feed)
	}
	key, err := hex.DecodeString(welcome.Key)
	testbed.Check(m.t, err)
	m.cipher, err = feedwire.NewCipher(key)
	testbed.Check(m.t, err)
	m.replacedFeeds = append(m.replacedFeeds, m.feedNumber)
	m.feedNumber = welcome.Feed
}

func TestANewKeyTakesTheSessionAndRepeatsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newFeedModel(t)
		oldCipher := m.cipher
		inSession := 0
		for n := range 20 { // the client reports only when it is asked to
			if n == 5 {
				m.ageKey()
			}
			m.publish(10)
			m.round()
			for _, p := range m.session {
				if m.written[p.Index] {
					t.Fatalf("the packet %d takes both paths", p.Index)
				}
				if p.Feed() == m.receiver.feed.out {
					inSession++
				}
			}
			m.readSocket()
			for len(m.session) > 0 {
				m.readSession(feed.OverSession)
			}
		}
		if m.received != 20 || len(m.replacedFeeds) != 1 || inSession != 1 {
			t.Fatalf("got %d batches, %d keys and %d session packets", m.received, len(m.replacedFeeds), inSession)
		}
		m.publish(10)
		m.round()
		if _, _, err := oldCipher.Open(m.socket.envelopes[0]); err == nil {
			t.Error("the old key opens a later packet")
		}
	})
}

func TestTheMemberListIsNeverCompletedAfterANewKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newFeedModel(t)
		room := m.receiver.room
		m.receiver.listComplete = false
		m.ageKey()
		room.list.complete = true
		room.list.tell(m.receiver)
		m.ageKey()
		m.round()
		if len(m.session) > 0 {
			t.Fatal("a new key is due before the list has left")
		}
		m.receiver.feed.out.Reach(m.receiver.feed.out.Index())
		m.ageKey()
		m.round()
		if len(m.session) == 0 {
			t.Fatal("no new key is due after the list has left")
		}
		room.list.tell(m.receiver)
		if !m.receiver.feed.hasSentList() {
			t.Error("the list is completed again")
		}
	})
}
