package httpapi_test

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

func TestAnAppendFromOutsideCannotLockOutMembersWithASecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{Settings: withLogins()})
		ann := s.connect(host.Options{Token: token("ann", allRights)})
		eve := s.connect(host.Options{Token: token("eve", destinations.Right{Pattern: "rooms.#", Append: true})})
		room := must(ann.Join(t.Context(), "private", host.JoinOptions{Secret: "a secret of some length"}))
		for range 2 { // without a log, and with one
			refusal, _ := errors.AsType[*host.Error](eve.Append(t.Context(), "private", "hello"))
			equal(t, refusal.Reason, "wrong-secret")
			if log, err := room.OpenLog(t.Context(), host.RoomLogOptions{}); err == nil {
				must(0, log.Append(t.Context(), "first"))
			}
		}
	})
}

func TestOneSenderCannotEmptyOrFillAnInbox(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		settings := withLogins()
		settings.RoomLogs = []destinations.RoomLog{{Match: "inbox", MaxBytes: 64 << 10, Trim: true}}
		s := startInBubble(t, server.Config{Settings: settings})
		right := destinations.Right{Pattern: "rooms.inbox", Append: true}
		eve, bob := s.connect(host.Options{Token: token("eve", right)}), s.connect(host.Options{Token: token("bob", right)})
		must(0, bob.Append(t.Context(), "inbox", "first"))
		filler := strings.Repeat("x", 1000)
		for range 100 {
			if err := eve.Append(t.Context(), "inbox", filler); err != nil {
				equal(t, strings.Contains(err.Error(), "16384 bytes"), true)
			}
		}
		s.with(token("eve", right)).call("POST logs/inbox", filler).is(409, "log-full")
		must(0, bob.Append(t.Context(), "inbox", "last"))
		s.call("GET logs/inbox", "").is(200, `"first"`, `"last"`)
	})
}

func TestARuntimeAppendsFromOutsideAsOneWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{})
		me := s.connect(host.Options{})
		for range 3 {
			var calls sync.WaitGroup
			for i := range 40 {
				calls.Go(func() { must(0, me.Append(t.Context(), []string{"a", "a", "a", "b"}[i%4], i)) })
			}
			calls.Wait()
			synctest.Wait()
		}
		for room, count := range map[string]int{"a": 90, "b": 30} {
			items := decode[struct{ Items []struct{ ID string } }](s.call("GET logs/"+room, "")).Items
			equal(t, len(items), count)
			writer, _, _ := strings.Cut(items[0].ID, "-")
			for _, item := range items {
				equal(t, strings.HasPrefix(item.ID, writer+"-"), true)
			}
		}
	})
}
