package compat

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/server"
)

// nativeFacts are what stored/native.mjs has noted about a fixture.
type nativeFacts struct {
	RecordedAt int64    // Unix time in ms
	Addresses  []string // of the stores crashed and closed
	KeyRuntime string   // the runtime URL of key.pem
	HasStalled bool     // there are also the stores of stored/stalled
}

// unpackNative copies a release's fixture to a new folder.
func unpackNative(t *testing.T, version string) (dir string, facts nativeFacts) {
	dir = t.TempDir()
	run(t, ".", "node", "stored/unpack.mjs", "native", version, dir)
	check(t, json.Unmarshal([]byte(read(t, filepath.Join(dir, "facts.json"))), &facts))
	return dir, facts
}

// An inbox notes what the runtimes were given, by source.
type inbox struct {
	mu    sync.Mutex
	texts map[string][]string
}

func (in *inbox) add(source, text string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.texts == nil {
		in.texts = map[string][]string{}
	}
	in.texts[source] = append(in.texts[source], text)
}

// expect checks all that came from a source since the last call.
func (in *inbox) expect(t *testing.T, source string, want ...string) {
	t.Helper()
	in.mu.Lock()
	defer in.mu.Unlock()
	if got := in.texts[source]; !slices.Equal(got, want) {
		t.Errorf("%s: got %.60q, want %.60q", source, got, want)
	}
	delete(in.texts, source)
}

// resume opens a store. The inbox gets its messages, and any loss of a session.
func (in *inbox) resume(t *testing.T, n *bubble.Node, store string) *host.Runtime {
	name := filepath.Base(store)
	r := n.Connect(host.Options{Store: store})
	go func() {
		for event := range r.Events(t.Context()) {
			switch event.(type) {
			case host.Reset, host.Gap:
				in.add("losses", fmt.Sprintf("%s: %+v", name, event))
			}
		}
	}()
	_, err := r.Register(r.URL()+"/side", func(m *host.Message) { in.add(name+" side", m.Text()) })
	check(t, err)
	r.Listen(func(m *host.Message) {
		in.add(name, m.Text())
		if m.WantsReply() {
			m.Reply("answer")
		}
	})
	return r
}

// pendingTexts returns what stored/native/main.go leaves pending from each end to the other.
func pendingTexts() (texts []string) {
	for n := range 20 {
		texts = append(texts, fmt.Sprint(n))
	}
	texts[5] += strings.Repeat(".", 150_000)
	return append(texts, "question")
}

// TestNativeFixtures resumes both ends of each release's session: one after a crash, and one after a clean end.
func TestNativeFixtures(t *testing.T) {
	start(t)
	for _, version := range versions(t) {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			dir, facts := unpackNative(t, version)
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(time.UnixMilli(facts.RecordedAt).Add(time.Second))) // on the bubble's clock
				if facts.HasStalled {
					resumeStalled(t, dir)
				}
				resumeNative(t, dir, facts)
			})
		})
	}
}

func resumeNative(t *testing.T, dir string, facts nativeFacts) {
	n := bubble.Start(t, server.Config{Domain: "localhost"})
	var seen inbox
	resumeBoth := func() []*host.Runtime {
		return []*host.Runtime{seen.resume(t, n, dir+"/crashed"), seen.resume(t, n, dir+"/closed")}
	}
	pair := resumeBoth()
	absent := n.Connect(host.Options{Name: "absent", Listener: func(m *host.Message) { seen.add(m.Text(), "waited") }})
	time.Sleep(20 * time.Second)
	_, err := absent.Queue("jobs").Consume(t.Context(), func(d *host.Delivered) error {
		seen.add(d.Text(), "job for "+d.Headers["region"])
		return nil
	})
	check(t, err)
	for i, r := range pair {
		check(t, r.Send(t.Context(), facts.Addresses[1-i], "later"))
	}
	time.Sleep(time.Minute)

	for i, name := range []string{"crashed", "closed"} {
		seen.expect(t, name, append(pendingTexts(), "later")...)
		seen.expect(t, facts.Addresses[i], "waited", "job for eu")
		expectRestored(t, pair[i], facts.Addresses[1-i])
		check(t, pair[i].Close())
	}
	seen.expect(t, "crashed side", "in hand")
	seen.expect(t, "closed side")

	// The next run reads the stores that this build has written in their place.
	check(t, resumeBoth()[0].Send(t.Context(), facts.Addresses[1], "again"))
	time.Sleep(time.Minute)
	seen.expect(t, "closed", "again")
	seen.expect(t, "crashed")
	seen.expect(t, "losses")

	key, err := identity.Load(filepath.Join(dir, "key.pem"))
	check(t, err)
	if url := n.Connect(host.Options{Key: key}).URL(); url != facts.KeyRuntime {
		t.Errorf("the key file gives %s, want %s", url, facts.KeyRuntime)
	}
}

// resumeStalled continues two runtimes that have crashed with frames in flight.
func resumeStalled(t *testing.T, dir string) {
	n := bubble.Start(t, server.Config{Domain: "localhost"})
	var seen inbox
	pair := []*host.Runtime{seen.resume(t, n, dir+"/stalled-0"), seen.resume(t, n, dir+"/stalled-1")}
	var want []string
	for i := range 20 {
		want = append(want, fmt.Sprint(i))
	}
	for _, r := range pair {
		for _, message := range r.Restored() {
			_, err := message.Result()
			check(t, err)
		}
	}
	seen.expect(t, "stalled-0", want...)
	seen.expect(t, "stalled-1", want...)
	seen.expect(t, "losses")
}

// expectRestored checks that the application learns of each pending message to a peer, and of its outcome.
func expectRestored(t *testing.T, r *host.Runtime, peer string) {
	t.Helper()
	var texts []string
	for _, message := range r.Restored() {
		if message.Draft.To != peer {
			continue
		}
		text, _ := message.Draft.Value.(string)
		texts = append(texts, text)
		if _, err := message.Result(); err != nil {
			t.Errorf("the restored message %.20q: %v", text, err)
		}
		if answer := message.Answer(); text == "question" && (answer == nil || answer.Text() != "answer") {
			t.Errorf("the restored request got %v", answer)
		}
	}
	if !slices.Equal(texts, pendingTexts()) {
		t.Errorf("restored %.20q", texts)
	}
}
