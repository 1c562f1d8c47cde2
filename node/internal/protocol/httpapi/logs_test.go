package httpapi_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

type logItem struct {
	Type, Position, User, Text string
	Bytes                      []byte
}

func decode[T any](r result) (body T) {
	r.t.Helper()
	must(0, json.Unmarshal([]byte(r.is(200).body), &body))
	return body
}

// readLog follows the pages of a log to its end.
func (s site) readLog(room, after string, limit int) (items []logItem, position string) {
	for {
		page := decode[struct {
			Items    []logItem
			Position string
			More     bool
		}](s.call(fmt.Sprintf("GET logs/%s?limit=%d&after=%s", room, limit, after), ""))
		if len(page.Items) > limit {
			s.t.Errorf("a page has %d items, and the limit is %d", len(page.Items), limit)
		}
		if items, after = append(items, page.Items...), page.Position; !page.More {
			return items, after
		}
	}
}

// list follows the pages of a listing, and returns a member of each item.
func (s site) list(what, member, query string) (names []string) {
	for after := ""; ; {
		page := decode[map[string]any](s.call("GET "+what+"?limit=2&after="+url.QueryEscape(after)+query, ""))
		for _, item := range page[what].([]any) {
			names = append(names, item.(map[string]any)[member].(string))
		}
		if after, _ = page["next"].(string); after == "" {
			return names
		}
	}
}

func (s site) openLog(room string, o host.JoinOptions) *host.RoomLog {
	return must(must(s.connect(host.Options{}).Join(s.context(), room, o)).OpenLog(s.context(), host.RoomLogOptions{}))
}

// The state is the concatenation of all entries. Snapshots include entries that came early, which the log has later.
func TestEveryPageSizeAndPositionGivesTheStateThatAMemberHas(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{Settings: withLogins()})
	var seeds sync.WaitGroup // side by side, because a reader pauses after its own entries
	for seed := range tier.EachSeed(8) {
		seeds.Go(func() { checkPages(t, s, seed) })
	}
	seeds.Wait()
}

func checkPages(t *testing.T, s site, seed uint64) {
	random, room := rand.New(rand.NewPCG(seed, 0)), fmt.Sprint("a/", seed)
	log := s.openLog(room, host.JoinOptions{})
	next, stop := iter.Pull2(log.Read(s.context(), host.RoomLogReadOptions{}))
	defer stop()
	equal(t, must(next2(next)).Type, host.LogCurrent)
	var want, followed, after string
	apply := func(state string, items []logItem) string {
		for _, item := range items {
			state = map[string]string{"entry": state}[item.Type] + item.Text
		}
		return state
	}
	for step := range 16 {
		text := fmt.Sprint("<", step, ">")
		if want += text; random.IntN(2) == 0 {
			s.call("POST logs/"+room, text).is(200)
		} else {
			must(0, log.Append(s.context(), text))
		}
		item := must(next2(next))
		if equal(t, item.Text(), text); random.IntN(4) == 0 {
			must(log.Snapshot(s.context(), item.Position, want))
		}
		rest, _ := s.readLog(room, item.Position, 1)
		if slices.ContainsFunc(rest, func(i logItem) bool { return i.Type != "snapshot" }) {
			t.Errorf("seed %d: after a member's last position come %v", seed, rest)
		}
		whole, _ := s.readLog(room, "", 1+random.IntN(4))
		if equal(t, apply("", whole), want); random.IntN(3) == 0 {
			rest, after = s.readLog(room, after, 1+random.IntN(4))
			followed = apply(followed, rest)
			equal(t, followed, want)
		}
	}
}

func next2[A, B any](next func() (A, B, bool)) (A, B) {
	a, b, _ := next()
	return a, b
}

func TestItemsKeepTheirFormAndUserAcrossARestart(t *testing.T) {
	t.Parallel()
	config := server.Config{DataDir: t.TempDir(), Settings: withLogins()}
	s := start(t, config)
	s.call("GET logs/a", "").is(200, `"items":[]`, `"more":false`)
	first := s.call("POST logs/a", `{"n": 1}`, key, "k").is(200)
	s.call("POST logs/a", "\"\n", "Content-Type", "text/plain").is(200)
	s.call("POST logs/a", "\xff", "Content-Type", "application/octet-stream").is(200)
	s.call("POST logs/a", "\x41\xff", "Content-Type", "application/cbor").is(200)
	s.Close()
	s = start(t, config)
	equal(t, s.call("POST logs/a", `{"n": 1}`, key, "k").body, first.body)
	s.call("GET logs/a", "").is(200, `"user":"backend","value":{"n": 1}}`, `"text":"\"\u000a"`, `"bytes":"/w=="`,
		`"cbor":"Qf8="`)
	position := decode[logItem](first).Position
	items, _ := s.readLog("a", position, 100)
	equal(t, len(items), 3)

	s.call("DELETE logs/a", "", key, "k").is(422)
	s.call("DELETE logs/a", "").is(200, `"deleted":true`)
	s.call("DELETE logs/a", "").is(200, `"deleted":false`)
	s.call("GET logs/a?after="+position, "").is(410, "log-lost")
	s.call("GET logs/a?after=1", "").is(400, "position")
	s.call("DELETE logs/a?permanent=TRUE", "").is(200)
	s.call("POST logs/a", "x").is(410, "log-deleted")
	equal(t, s.call("PUT logs/a", "").is(405).header.Get("Allow"), "GET, HEAD, POST, DELETE, OPTIONS")
}

func TestALargeSnapshotComesWhole(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{})
	position := decode[logItem](s.call("POST logs/a", "first")).Position
	s.call("POST logs/a", "second").is(200)
	snapshot := make([]byte, 5<<19)
	must(rand.NewChaCha8([32]byte{}).Read(snapshot))
	must(s.openLog("a", host.JoinOptions{}).Snapshot(s.context(), position, snapshot))
	items, _ := s.readLog("a", "", 100)
	equal(t, len(items) == 2 && slices.Equal(items[0].Bytes, snapshot) && items[1].Text == "second", true)
	s.Close()
	equal(t, s.Services().Budget.UsedBy(budget.Buffers), 0)
}

func TestASecretRoomsLogIsClosedAlsoBeforeItsFirstEntry(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{})
	room := must(s.connect(host.Options{}).Join(s.context(), "a", host.JoinOptions{Secret: secret}))
	s.call("POST logs/a", "x").is(409, "wrong-secret")
	must(0, must(room.OpenLog(s.context(), host.RoomLogOptions{})).Append(s.context(), "private"))
	must(0, room.Leave(s.context()))
	s.call("POST logs/a", "x").is(409, "wrong-secret")
	s.call("GET logs/a", "").is(409, "wrong-secret")
	s.call("GET logs", "").is(200, `"entries":1,`, `"secret":true`)
	s.call("DELETE logs/a", "").is(200, `"deleted":true`)
}

func TestRetentionTrimsNoDocument(t *testing.T) {
	t.Parallel()
	retention := []destinations.RoomLog{{Match: "#", MaxBytes: 1024, Trim: true}}
	s := start(t, server.Config{Settings: &destinations.Config{RoomLogs: retention}})
	entry := strings.Repeat("x", 600)
	for path, status := range map[string]int{"chat": 200, "whole?trim=false": 409, "a.yjs": 409} {
		s.call("POST logs/"+path, entry).is(200)
		s.call("POST logs/"+path, entry).is(status)
	}
	s.call("GET logs/chat", "").is(200, `"type":"gap"`, `"text":"xx`)
	s.call("GET logs/a.yjs", "").is(200, `"bytes":"eHh4`)
	s.call("POST logs/b.yjs", "{}", "Content-Type", "application/json").is(415, "Yjs")
	s.call("POST logs/b.yjs", "").is(400, "Yjs")
	s.call("POST logs/b.yjs?trim=true", entry).is(400, "Yjs")
}

func TestListingsHaveWhatMatchesAndTheCallerMaySee(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{Settings: withLogins()})
	names := []string{"$x", "a", "a.b", "a.b.c", "a.c", "ab", "b/c", "z.b", "ä"}
	member := s.connect(host.Options{})
	for _, name := range names {
		must(member.Join(s.context(), name, host.JoinOptions{}))
		s.call("POST logs/"+name, "x").is(200)
	}
	observer := s.with(token("u", destinations.Right{Pattern: "rooms.*.b", Observe: true},
		destinations.Right{Pattern: "rooms.a", Send: true, Browse: true, Manage: true}))
	for _, what := range []string{"logs", "rooms"} {
		for pattern, want := range map[string][]string{
			"": names, "#": names, "a.#": names[1:5], "a.*": {"a.b", "a.c"}, "#.c": {"a.b.c", "a.c"}, "a": {"a"}, "c": nil,
		} {
			equal(t, fmt.Sprint(s.list(what, "room", "&match="+url.QueryEscape(pattern))), fmt.Sprint(want))
		}
		equal(t, fmt.Sprint(observer.list(what, "room", "")), "[a.b z.b]")
		equal(t, strings.Contains(observer.call("GET "+what+"?limit=2", "").body, "next"), false)
		s.call("GET "+what+"?match=a*", "").is(400, "whole word")
	}
}

func TestLastEntriesAndErasure(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{Settings: withLogins()})
	type item struct{ Type, Position, ID, Time, Text string }
	read := func(query string) (items []item, shown string) {
		items = decode[struct{ Items []item }](s.call("GET logs/chat?"+query, "")).Items
		for _, i := range items {
			shown += cmp.Or(i.Text, "-"+i.Type)
		}
		return items, shown
	}
	var posted []item
	for _, text := range []string{"a", "b", "c", "d", "e"} {
		posted = append(posted, decode[item](s.call("POST logs/chat", text)))
	}
	equal(t, s.call("DELETE log-entries/chat?id="+posted[3].ID, "").is(200).body, `{"erased":1}`+"\n")
	last, shown := read("last=2")
	equal(t, shown, "ce")
	equal(t, last[0].ID, posted[2].ID)
	must(time.Parse(time.RFC3339, last[0].Time))
	older, shown := read("last=3&before=" + last[0].Position)
	equal(t, shown, "ab")
	_, shown = read("last=3&before=" + older[0].Position)
	equal(t, shown, "")
	told, shown := read("after=" + posted[2].Position)
	equal(t, shown, "e-erased")
	equal(t, told[1].ID, posted[3].ID)

	for _, query := range []string{"last=0", "last=1&limit=1", "last=1&after=", "before=1.1", "last=1&before=x"} {
		s.call("GET logs/chat?"+query, "").is(400)
	}
	for _, query := range []string{"", "id=", "user=", "id=1", "id=1-1&user=ann"} {
		s.call("DELETE log-entries/chat?"+query, "").is(400)
	}
	equal(t, s.call("DELETE log-entries/chat?user=nobody", "").is(200).body, `{"erased":0}`+"\n")
	user := decode[struct{ Items []logItem }](s.call("GET logs/chat", "")).Items[0].User
	equal(t, s.call("DELETE log-entries/chat?user="+user, "").is(200).body, `{"erased":4}`+"\n")
	_, shown = read("last=9")
	equal(t, shown, "")
}
