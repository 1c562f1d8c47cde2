package rooms_test

import (
	"cmp"
	"fmt"
	"iter"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
)

// page returns the items of a read, and their texts or types.
func (s *site) page(log *host.RoomLog, o host.RoomLogReadOptions) (items []*host.RoomLogItem, shown string) {
	s.t.Helper()
	o.NoFollow = true
	var words []string
	for item, err := range log.Read(s.ctx, o) {
		check(s.t, err)
		items = append(items, item)
		words = append(words, cmp.Or(item.Text(), string(item.Type)))
	}
	return items, strings.Join(words, " ")
}

func (s *site) expectPage(log *host.RoomLog, o host.RoomLogReadOptions, want string) []*host.RoomLogItem {
	s.t.Helper()
	items, got := s.page(log, o)
	if got != want {
		s.t.Fatalf("got %q, want %q", got, want)
	}
	return items
}

func withAndWithoutSecret(t *testing.T, yaml string, test func(s *site, open func(host.Options) *host.RoomLog)) {
	for _, roomSecret := range []string{"", secret} {
		synctest.Test(t, func(t *testing.T) {
			s := startBubbleSite(t, withTokens+yaml)
			test(s, func(o host.Options) *host.RoomLog {
				return must(s.connect(o).openLog(roomName, host.JoinOptions{Secret: roomSecret}))
			})
		})
	}
}

func TestLastEntriesAndOlderPages(t *testing.T) {
	withAndWithoutSecret(t, "", func(s *site, open func(host.Options) *host.RoomLog) {
		log := open(as("alice", writer))
		s.expectPage(log, host.RoomLogReadOptions{Last: 2}, "current")
		check(s.t, log.Append(s.ctx, "a", "b", "c", "d", "e"))
		id := must(log.AppendEntry(s.ctx, "f"))
		last := s.expectPage(log, host.RoomLogReadOptions{Last: 2}, "e f current")
		if last[1].ID != id || time.Since(last[1].Time) > time.Minute {
			s.t.Errorf("the entry %s is read as %+v", id, last[1])
		}
		s.expectPage(log, host.RoomLogReadOptions{Last: 1, Before: last[2]}, "f")
		older := s.expectPage(log, host.RoomLogReadOptions{Last: 3, Before: last[0]}, "b c d")
		must(log.Snapshot(s.ctx, older[0].Position, "ab"))
		oldest := s.expectPage(log, host.RoomLogReadOptions{Last: 3, Before: older[2]}, "ab c")
		s.expectPage(log, host.RoomLogReadOptions{Last: 3, Before: oldest[0]}, "")

		next, stop := iter.Pull2(open(as("bob", writer)).Read(s.ctx, host.RoomLogReadOptions{Last: 1}))
		defer stop()
		for _, want := range []string{"f", "", "g"} {
			if want == "g" {
				id = must(log.AppendEntry(s.ctx, want))
			}
			if item, err, _ := next(); err != nil || item.Text() != want || want != "" && item.ID != id {
				s.t.Fatalf("got %+v, want %q: %v", item, want, err)
			}
		}
	})
}

func TestLargeOlderPageEndsAtItsItem(t *testing.T) {
	withAndWithoutSecret(t, "", func(s *site, open func(host.Options) *host.RoomLog) {
		log := open(as("alice", writer))
		for i := range 6 {
			check(s.t, log.Append(s.ctx, fmt.Sprint(i, strings.Repeat(" ", 600<<10))))
		}
		last, _ := s.page(log, host.RoomLogReadOptions{Last: 1})
		_, older := s.page(log, host.RoomLogReadOptions{Last: 4, Before: last[0]})
		if got := strings.Join(strings.Fields(older), ""); got != "1234" {
			s.t.Errorf("got %s", got)
		}
	})
}

func TestWhoMayErase(t *testing.T) {
	withAndWithoutSecret(t, "", func(s *site, open func(host.Options) *host.RoomLog) {
		alice := open(as("alice", writer))
		bob := open(as("bob", writer))
		moderator := open(as("max", writer, remover))
		check(s.t, alice.Append(s.ctx, "a", "b", "c"))
		all := s.expectPage(bob, host.RoomLogReadOptions{}, "a b c current")
		_, err := bob.Erase(s.ctx, all[0].ID)
		wantError(s.t, err, host.Refused, "forbidden")
		if !must(alice.Erase(s.ctx, all[0].ID)) || !must(moderator.Erase(s.ctx, all[2].ID)) ||
			!must(alice.Erase(s.ctx, all[0].ID)) || must(alice.Erase(s.ctx, "1-1")) {
			s.t.Error("an erasure has the wrong result")
		}
		s.expectPage(bob, host.RoomLogReadOptions{}, "b current")
		s.expectPage(bob, host.RoomLogReadOptions{Last: 1}, "b current")
		told := s.expectPage(bob, host.RoomLogReadOptions{After: all[0].Position}, "b erased erased current")
		if told[1].ID != all[0].ID || told[2].ID != all[2].ID || bob.Info().Entries != 1 {
			s.t.Errorf("bob is told of %s and %s, and the log has %+v", told[1].ID, told[2].ID, bob.Info())
		}
		_, err = bob.Snapshot(s.ctx, all[1].Position, "ab")
		wantError(s.t, err, host.Refused, "forbidden")
		must(alice.Snapshot(s.ctx, all[1].Position, "ab"))
		_, err = alice.Erase(s.ctx, all[1].ID)
		wantError(s.t, err, host.Refused, "not-erasable")
	})
}

func TestErasingFreesTheQuota(t *testing.T) {
	withAndWithoutSecret(t, "limits: {perUser: {storage: 4KiB}}", func(s *site, open func(host.Options) *host.RoomLog) {
		log := open(as("alice", writer))
		id := must(log.AppendEntry(s.ctx, make([]byte, 3000)))
		wantError(s.t, log.Append(s.ctx, make([]byte, 3000)), host.Refused, "storage-limit")
		must(log.Erase(s.ctx, id))
		check(s.t, log.Append(s.ctx, make([]byte, 3000)))
	})
}

func TestDocumentsRefuseErasure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startBubbleSite(t, withTokens)
		log := s.log("notes.yjs", as("alice", writer))
		_, err := log.Erase(s.ctx, must(log.AppendEntry(s.ctx, []byte{0, 0})))
		wantError(t, err, host.Refused, "not-erasable")
	})
}

func TestAppendOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startBubbleSite(t, withTokens+"roomLogs: [{match: 'team.#', trim: true, appendOnly: true}]")
		check(t, s.log(roomName, as("alice", writer)).Append(s.ctx, "one"))
		for _, manages := range []bool{false, true} {
			who := as("bob", writer)
			if manages {
				who = as("max", writer, remover)
			}
			room := must(s.connect(who).Join(s.ctx, roomName, host.JoinOptions{}))
			log := must(room.OpenLog(s.ctx, host.RoomLogOptions{Live: true, NoTrim: true}))
			_, snapshotErr := log.Snapshot(s.ctx, s.expectLog(log, "entry alice one;current;"), nil)
			for _, err := range []error{snapshotErr, log.Append(s.ctx, "two")} {
				if manages {
					check(t, err)
				} else {
					wantError(t, err, host.Refused, "forbidden")
				}
			}
		}
	})
}
