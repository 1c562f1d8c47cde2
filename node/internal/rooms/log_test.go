package rooms_test

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/server"
)

func (c *client) openLog(room string, o host.JoinOptions) (*host.RoomLog, error) {
	ctx := c.site.Load().ctx
	return must(c.Join(ctx, room, o)).OpenLog(ctx, host.RoomLogOptions{Live: true})
}

func (s *site) log(room string, o host.Options) *host.RoomLog {
	return must(s.connect(o).openLog(room, host.JoinOptions{}))
}

// readAll describes the items after a position, and returns the last position.
func (s *site) readAll(log *host.RoomLog, after string) (text, position string, err error) {
	for item, err := range log.Read(s.ctx, host.RoomLogReadOptions{After: after, NoFollow: true}) {
		if err != nil {
			return text, position, err
		}
		words := strings.Fields(fmt.Sprintf("%s %s %.6s", item.Type, item.User, item.Bytes()))
		text, position = text+strings.Join(words, " ")+";", item.Position
	}
	return text, position, nil
}

func (s *site) expectLog(log *host.RoomLog, want string) (position string) {
	s.t.Helper()
	got, position, err := s.readAll(log, "")
	if check(s.t, err); got != want {
		s.t.Fatalf("the log has %q, want %q", got, want)
	}
	return position
}

func TestLogPermissions(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, withTokens)
	log, watched := s.log(roomName, as("alice", writer)), s.log(roomName, as("olga", observer))
	check(t, log.Append(s.ctx, "one"))
	position := s.expectLog(watched, "entry alice one;current;")
	wantError(t, watched.Append(s.ctx, "two"), host.Refused, "read-only")
	_, err := watched.Snapshot(s.ctx, position, "none")
	wantError(t, err, host.Refused, "read-only")
	wantError(t, log.Delete(s.ctx), host.Refused, "forbidden")

	// Without a membership, the node makes the same checks.
	for _, c := range []struct {
		who   host.Options
		allow string
	}{{as("nobody"), ""}, {as("olga", observer), "info read fetch"}, {as("max", remover), "delete"}} {
		client := s.connect(c.who)
		check(t, client.Ready(s.ctx))
		from := must(client.Register(client.URL()+"/raw", nil)).Address()
		for do := range strings.FieldsSeq("info append read fetch snapshot delete") {
			q := roomwire.LogRequest{Do: do, Room: roomName, Writer: 1, First: 1, ID: 1}
			_, err := client.Ask(s.ctx, host.Draft{
				From: from, To: "hyperty://localhost/" + roomwire.LogService, Value: roomwire.EncodeLogMessage(q, []byte{0}),
			})
			refused, _ := err.(*host.Error)
			forbidden := refused != nil && refused.Answer != nil && refused.Answer.Code == 403
			if allowed := strings.Contains(c.allow, do); forbidden == allowed {
				t.Errorf("a client that may %q tried %s: %v", c.allow, do, err)
			}
		}
	}
	s.expectLog(log, "entry alice one;current;")
	check(t, s.log(roomName, as("max", writer, remover)).Delete(s.ctx))
	s.expectLog(log, "current;")
}

func TestLogRetentionIsReloaded(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, "roomLogs: [{match: 'team.*', maxBytes: 1KiB}]")
	log := s.log(roomName, host.Options{})
	check(t, log.Append(s.ctx, strings.Repeat("a", 600)))
	wantError(t, log.Append(s.ctx, strings.Repeat("b", 600)), host.Refused, "log-full")
	check(t, s.log("other", host.Options{}).Append(s.ctx, strings.Repeat("b", 6000)))
	s.configure("roomLogs: [{match: 'team.*', maxBytes: 1KiB, trim: true}]")
	check(t, s.node.Load().Reload())
	check(t, log.Append(s.ctx, strings.Repeat("c", 600)))
	s.expectLog(log, "gap;entry cccccc;current;")
}

func TestAReaderNoticesThatALogInMemoryIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startBubbleSite(t, "")
		log := s.log(roomName, host.Options{})
		if check(t, log.Append(s.ctx, "old")); log.Info().Durable {
			t.Error("a node without storage calls its log durable")
		}
		position := s.expectLog(log, "entry old;current;")
		next, stop := iter.Pull2(log.Read(s.ctx, host.RoomLogReadOptions{After: position}))
		defer stop()
		next()
		s.stop()
		s.start()
		_, err, _ := next()
		wantError(t, err, host.Refused, "log-lost")
		check(t, log.Append(s.ctx, "new", "newer"))
		_, _, err = s.readAll(log, position)
		wantError(t, err, host.Refused, "log-lost")
		_, err = log.Snapshot(s.ctx, position, "old")
		wantError(t, err, host.Refused, "log-lost")
		s.expectLog(log, "entry new;entry newer;current;")
	})
}

func TestAFollowerLearnsWhereTheLogBegins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startBubbleSite(t, "roomLogs: [{match: '#', maxAge: 3m, trim: true}]")
		log := s.log(roomName, host.Options{})
		check(t, log.Append(s.ctx, "old"))
		time.Sleep(2 * time.Minute)
		check(t, log.Append(s.ctx, "new"))
		var items []*host.RoomLogItem
		for item, err := range log.Read(s.ctx, host.RoomLogReadOptions{Trims: true}) {
			items = append(items, must(item, err))
			if item.Type == host.LogTrimmed {
				break
			}
		}
		if len(items) != 4 || !items[3].Removes(items[0]) || items[3].Removes(items[1]) {
			t.Errorf("got %d items, or the last does not remove only the first", len(items))
		}
	})
}

func (s *site) directPair() (a, b *member) {
	t := s.t
	direct := host.Options{Loopback: true}
	a, b = s.join("a", 16, direct), s.join("b", 16, direct)
	a.expect("join b")
	eventually(t, "the path is direct", func() bool {
		a.say("probe")
		return b.event().(*host.RoomMessage).Path == host.Direct
	})
	return a, b
}

func TestErasingWaitsForALiveEntry(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, "")
	a, b := s.directPair()
	log, moderated := must(a.OpenLog(s.ctx, host.RoomLogOptions{Live: true})), must(b.OpenLog(s.ctx, host.RoomLogOptions{Live: true}))
	next, stop := iter.Pull2(moderated.Read(s.ctx, host.RoomLogReadOptions{}))
	defer stop()
	next()
	a.client.moveTo(nil)
	go log.Append(s.ctx, "banned")
	item, err, _ := next()
	check(t, err)
	soon, cancel := context.WithTimeout(s.ctx, 200*time.Millisecond)
	defer cancel()
	_, err = moderated.Erase(soon, item.ID)
	wantError(t, err, host.Expired, "")
	a.client.site.Store(s)
	if !must(moderated.Erase(s.ctx, item.ID)) {
		t.Error("the entry was not erased")
	}
	s.expectLog(moderated, "current;")
}

func TestEntriesTakeDirectPathsWhileTheNodeIsDown(t *testing.T) {
	t.Parallel()
	s := newSite(t, server.Config{DataDir: t.TempDir(), RoomGrace: longGrace})
	s.start()
	a, b := s.directPair()
	log := must(a.OpenLog(s.ctx, host.RoomLogOptions{Live: true}))
	next, stop := iter.Pull2(must(b.OpenLog(s.ctx, host.RoomLogOptions{Live: true})).Read(s.ctx, host.RoomLogReadOptions{}))
	defer stop()
	next()
	s.stop()
	stored := make(chan error, 1)
	go func() { stored <- log.Append(s.ctx, "early") }()
	if item, err, _ := next(); err != nil || item.Text() != "early" || item.Stored || item.Path != host.Direct {
		t.Fatalf("got %+v, %v", item, err)
	}
	if len(stored) > 0 {
		t.Fatal("the append has ended without a node:", <-stored)
	}
	s.start()
	check(t, <-stored)
	check(t, log.Append(s.ctx, "next"))
	if item, err, _ := next(); err != nil || item.Text() != "next" {
		t.Fatalf("got %+v, %v", item, err)
	}
}

func TestLeavingSaysWhatWasNotStored(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, "")
	m := s.join("a", 0, host.Options{})
	log := must(m.OpenLog(s.ctx, host.RoomLogOptions{Live: true}))
	m.client.moveTo(nil)
	stored := make(chan error)
	go func() { stored <- log.Append(s.ctx, 1, 2) }()
	eventually(t, "they are pending", func() bool { return log.Pending() == 2 })
	over, cancel := context.WithTimeout(s.ctx, 0)
	defer cancel()
	if err := m.Leave(over); err == nil || !strings.Contains(err.Error(), "the last 2 entries of the log") {
		t.Errorf("Leave returned %v", err)
	}
	wantError(t, <-stored, host.Closed, "")
}

func TestAnArchiveLacksADeletedLog(t *testing.T) {
	t.Parallel()
	s := newSite(t, server.Config{DataDir: t.TempDir()})
	s.start()
	log := s.log(roomName, host.Options{})
	check(t, log.Append(s.ctx, "before the deletion"))
	check(t, log.Delete(s.ctx))
	check(t, log.Append(s.ctx, "after the deletion"))
	s.stop()
	var archive bytes.Buffer
	must(server.Export(s.ctx, s.config, &archive, server.TransferOptions{}))
	for text, want := range map[string]bool{"before the": false, "after the": true, `"journal":4`: true} {
		if strings.Contains(archive.String(), text) != want {
			t.Errorf("the archive has %q: %t", text, !want)
		}
	}
}

func TestAnArchiveHasTheLogButNotItsSecret(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	s, private := newSite(t, server.Config{DataDir: t.TempDir()}), host.JoinOptions{Secret: secret}
	export := func() *bytes.Buffer {
		var archive bytes.Buffer
		must(server.Export(s.ctx, s.config, &archive, server.TransferOptions{}))
		if strings.Contains(archive.String(), "hidden") {
			t.Error("the archive is readable")
		}
		return &archive
	}
	s.start()
	c := s.connect(host.Options{})
	log := must(c.openLog(roomName, private))
	check(t, log.Append(s.ctx, "hidden"))
	position := s.expectLog(log, "entry hidden;current;")
	must(log.Snapshot(s.ctx, position, strings.Repeat("hidden", 500_000)))
	check(t, log.Append(s.ctx, "hidden too"))
	check(t, c.Close())
	s.stop()
	archive := export()

	s.config.DataDir = t.TempDir()
	must(server.Import(s.ctx, s.config, archive, server.TransferOptions{}))
	export()
	s.start()
	for _, other := range []string{"", "another secret, as long"} {
		c = s.connect(host.Options{})
		_, err := c.openLog(roomName, host.JoinOptions{Secret: other})
		wantError(t, err, host.Refused, "wrong-secret")
		check(t, c.Close())
	}
	log = must(s.connect(host.Options{}).openLog(roomName, private))
	s.expectLog(log, "snapshot hidden;entry hidden;current;")
	if text, _, err := s.readAll(log, position); err != nil || text != "entry hidden;current;" {
		t.Errorf("after the old position: %q, %v", text, err)
	}
}
