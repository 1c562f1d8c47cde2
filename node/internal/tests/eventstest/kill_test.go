// Package eventstest checks the events of real nodes that are killed and restarted. It needs `make build`.
package eventstest

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
)

const secret = "a-secret-that-only-these-tests-use"

func must[T any](value T, err error) T { return testclient.Must(value, err) }

// A site is the nodes of a domain, and a backend with a durable subscription to their events.
type site struct {
	*testbed.Cluster
	t      *testing.T
	ctx    context.Context
	config string // the file
	urls   []string

	mu     sync.Mutex
	ids    map[string]bool
	events map[string][]string // the types so far, by subject
}

func newSite(t *testing.T, count int, options string) *site {
	dir := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), 5*testclient.Timeout)
	t.Cleanup(cancel)
	s := &site{t: t, ctx: ctx, config: filepath.Join(dir, "node.yaml")}
	s.ids, s.events = map[string]bool{}, map[string][]string{}
	s.configure(options)
	s.Cluster = testbed.Current().StartCluster(t, count, "--config", s.config)
	s.urls = s.URLs()
	events := s.connect("backend", s.urls).Topic("$SYS.events.#")
	must(events.Subscribe(ctx, s.receive, host.ConsumeOptions{Durable: "all"}))
	return s
}

// configure sets an interval that leaves a log's second change unannounced until the owner is killed.
func (s *site) configure(options string) {
	const format = "auth: {jwt: {secret: %s}}\nevents: {publish: [users, rooms, members, logs], logInterval: 1h, %s}"
	must(0, os.WriteFile(s.config, fmt.Appendf(nil, format, secret, options), 0o600))
}

func (s *site) connect(user string, urls []string) *host.Runtime {
	rights := []destinations.Right{{Pattern: "#", Send: true, Consume: true}, {Pattern: "$SYS.events.#", Consume: true}}
	token := must(auth.Token{User: user, Expires: time.Now().Add(time.Hour), Rights: rights}.Sign([]byte(secret)))
	options := host.Options{Domain: "localhost", NoDirect: true, Token: token, Key: must(identity.New())}
	r := must(host.Connect(s.ctx, strings.Join(urls, ","), options))
	s.t.Cleanup(func() { r.Close() })
	return r
}

func (s *site) receive(d *host.Delivered) error {
	var e struct {
		ID, Type string
		Data     struct{ Room, User string }
	}
	must(0, json.Unmarshal(d.Body, &e))
	s.mu.Lock()
	defer s.mu.Unlock()
	if kind, change, _ := strings.Cut(e.Type, "."); !s.ids[e.ID] {
		subject := kind + " " + e.Data.Room
		if kind == "user" {
			subject += e.Data.User
		}
		s.ids[e.ID], s.events[subject] = true, append(s.events[subject], change)
	}
	return nil
}

// expect waits for a subject's events, and fails as soon as it has any others.
func (s *site) expect(subject string, want ...string) {
	s.t.Helper()
	for late := time.Now().Add(testclient.Timeout); ; time.Sleep(10 * time.Millisecond) {
		s.mu.Lock()
		got := slices.Clone(s.events[subject])
		s.mu.Unlock()
		if slices.Equal(got, want) {
			return
		}
		if len(got) >= len(want) || time.Now().After(late) {
			s.t.Fatalf("%s: got the events %v, want %v", subject, got, want)
		}
	}
}

// A visitor is a user who is alone in a room of the same name.
type visitor struct {
	*host.Runtime
	name string
	log  *host.RoomLog
}

func (s *site) arrive(name string, urls []string) visitor {
	r := s.connect(name, urls)
	v := visitor{r, name, must(must(r.Join(s.ctx, name, host.JoinOptions{})).OpenLog(s.ctx, host.RoomLogOptions{Live: true}))}
	s.expectVisitors(1, v)
	return v
}

// expectVisitors expects that many events about each one's user, room and membership.
func (s *site) expectVisitors(events int, all ...visitor) {
	s.t.Helper()
	for _, v := range all {
		s.expect("user "+v.name, []string{"online", "offline"}[:events]...)
		s.expect("room "+v.name, []string{"occupied", "vacated"}[:events]...)
		s.expect("member "+v.name, []string{"joined", "left"}[:events]...)
	}
}

// disrupt kills each node and later stops each one. It returns those who reconnect, and those who never do.
func (s *site) disrupt() (staying, lost []visitor) {
	for i := range s.Nodes {
		staying = append(staying, s.arrive(fmt.Sprint("staying", i), slices.Concat(s.urls[i:], s.urls[:i])))
	}
	must(0, staying[0].log.Append(s.ctx, "announced at once"))
	s.expect("log staying0", "changed")
	must(0, staying[0].log.Append(s.ctx, "announced by the next owner"))
	for _, signal := range []os.Signal{os.Kill, syscall.SIGTERM} {
		for i, n := range s.Nodes {
			v := s.arrive(fmt.Sprint("lost", len(lost)), s.urls[i:i+1])
			_ = n.Stop(signal, testclient.Timeout) // a kill is an error
			v.Close()
			lost = append(lost, v)
			s.Start()
		}
	}
	s.expect("log staying0", "changed", "changed")
	return staying, lost
}

// No grace period ends before the last restart, so the machine's speed does not matter.
func TestRestartsKeepWhatWasAnnounced(t *testing.T) {
	tier.Integration(t)
	s := newSite(t, 1, "grace: 1ms, recoveryGrace: 1h")
	staying, lost := s.disrupt()
	all := slices.Concat(staying, lost, []visitor{s.arrive("last", s.urls)})
	s.expectVisitors(1, all...)
	for _, v := range all {
		v.Close()
	}
	s.Kill(0)
	s.configure("grace: 1ms, recoveryGrace: 1ms")
	s.Start()
	s.expectVisitors(2, all...)
}

func TestOnlyThoseWhoDoNotReturnAreAnnouncedAsGone(t *testing.T) {
	tier.Long(t)
	for _, count := range []int{1, 3} {
		t.Run(fmt.Sprint(count, " nodes"), func(t *testing.T) {
			t.Parallel()
			s := newSite(t, count, "")
			staying, lost := s.disrupt()
			s.expectVisitors(2, lost...)
			last := s.arrive("last", s.urls) // its grace period ends after any that the restarts began
			last.Close()
			s.expectVisitors(2, last)
			s.expectVisitors(1, staying...)
			for _, v := range staying {
				v.Close()
			}
			s.expectVisitors(2, staying...)
		})
	}
}
