package main

import (
	"encoding/json"
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/server"
)

func TestSubscriptionCommands(t *testing.T) {
	n := startQueueNode(t, "")
	subscribe := func(r *host.Runtime, name string) *host.Consumer {
		options := host.ConsumeOptions{Durable: name}
		c, err := r.Topic("events.#").Subscribe(n.ctx, func(*host.Delivered) error { return nil }, options)
		check(t, err)
		return c
	}
	expect := func(user string, wantCode int, want string, args ...string) {
		t.Helper()
		args = append(args, "--node", n.url, "--relay-only", "--key", filepath.Join(n.dir, user))
		if code, out, problems := once("", args...); code != wantCode || !strings.Contains(out+problems, want) {
			t.Errorf("%q as %s: exit %d with %q, want %d with %q", args, user, code, out+problems, wantCode, want)
		}
	}
	key, err := identity.Load(filepath.Join(n.dir, "admin"))
	check(t, err)
	other, err := host.Connect(n.ctx, n.url, host.Options{Domain: "localhost", NoDirect: true, Key: key})
	check(t, err)
	app := path.Base(n.URL())
	for _, c := range []*host.Consumer{subscribe(n.Runtime, "feed"), subscribe(other, "feed"), subscribe(other, "a\n")} {
		check(t, c.Close(n.ctx))
	}
	check(t, other.Close())
	for range 3 {
		check(t, n.Topic("events.new").Publish(n.ctx, "x"))
	}
	subscribe(n.Runtime, "live")

	_, table := n.run("viewer", "queues events.#")
	twins := regexp.MustCompile(`(?m)topic:///events.# for feed \((\S+)\)$`).FindAllStringSubmatch(table, -1)
	if len(twins) != 2 || !strings.Contains(table, "   topic:///events.# for live\n") {
		t.Fatalf("queues printed:\n%s", table)
	}
	listed, id := twins[0][0], twins[0][1]
	expect("janitor", 1, "that you may browse", "subscriptions", "purge", listed)
	expect("viewer", 1, "manage", "subscriptions", "purge", id)
	expect("viewer", 1, "may not manage", "subscriptions", "delete", "subscription:///missing")
	expect("janitor", 1, "no such address", "subscriptions", "delete", "subscription:///missing")
	expect("janitor", 2, "neither an ID", "subscriptions", "delete", "feed")
	expect("admin", 1, "names 2 subscriptions", "dead-letters", "purge", "topic:///events.# for feed")
	expect("admin", 1, "connected consumer", "subscriptions", "delete", "topic:///events.# for live")
	expect("admin", 0, "Purged 3 messages", "dead-letters", "purge", `topic:///events.# for a\n`)
	expect("admin", 0, "Purged 1 message from "+id, "subscriptions", "purge", listed, "--limit", "1")
	expect("janitor", 0, "Deleted "+id+" with 2 messages", "subscriptions", "delete", id)
	expect("janitor", 0, "native     admin   "+key.ID(), "subscriptions", "list")
	expect("admin", 0, "for live   user=admin   client="+app+"\n", "queues", "--client", app)
	expect("admin", 0, "Purged 0", "subscriptions", "purge", "topic:///events.# for live   user=admin   client="+app)
	expect("janitor", 0, key.ID(), "subscriptions", "list", "--user", "admin", "--client", key.ID())
	expect("janitor", 0, "No matching", "subscriptions", "list", "--user", "viewer", "--client", key.ID())
	expect("viewer", 0, "No matching subscriptions that you may manage", "queues", "--user", "admin")
	expect("viewer", 0, "No matching", "subscriptions", "list", "--user", "admin")
	expect("admin", 2, "must not be empty", "queues", "--user=")
	expect("sender", 0, "No matching", "subscriptions", "list")
	expect("viewer", 0, "No matching", "subscriptions", "list", "orders")

	for _, command := range []string{"queues --json events.#", "subscriptions list --json"} {
		_, lines := n.run("viewer", command)
		waiting := map[string]int{}
		for line := range strings.Lines(lines) {
			var row struct {
				ID, User, Client string
				Waiting          int
			}
			if check(t, json.Unmarshal([]byte(line), &row)); row.User+row.Client == "" {
				waiting[row.ID] = row.Waiting
			}
		}
		if _, found := waiting[id]; found || waiting[twins[1][1]] != 3 {
			t.Errorf("%s printed:\n%s", command, lines)
		}
	}
}

func TestAFleetIsListedWhole(t *testing.T) {
	tier.Integration(t)
	const devices = 10_100 // more than one answer holds
	s, err := server.Start(server.Config{InMemory: true, Listen: "127.0.0.1:0"})
	check(t, err)
	defer s.Close()
	for i := range devices {
		id := broker.ID{Protocol: "amqp", Owner: fmt.Sprint("device", i)}
		q, err := s.Services().Broker.Subscription(id, broker.Settings{})
		check(t, err)
		q.Bind(broker.Binding{Filter: "fleet.*", Pattern: true})
	}
	expect := func(lines int, args ...string) {
		t.Helper()
		code, out, problems := once("", append(args, "--node", s.URL(), "--relay-only")...)
		if distinct := slices.Compact(slices.Sorted(strings.Lines(out))); code != 0 || len(distinct) != lines {
			t.Errorf("%q: exit %d with %d distinct lines, want %d: %s", args, code, len(distinct), lines, problems)
		}
	}
	expect(devices, "subscriptions", "list", "--json")
	expect(devices, "queues", "--json", "fleet.#")
	expect(1, "subscriptions", "list", "--json", "--client", "device10099")
	expect(1, "subscriptions", "delete", "topic:///fleet.* for device9999")
	r, err := host.Connect(t.Context(), s.URL(), host.Options{Domain: "localhost", NoDirect: true})
	check(t, err)
	defer r.Close()
	if rows, err := r.Destinations(t.Context(), "fleet.#"); len(rows) != devices-1 {
		t.Errorf("Destinations gave %d rows: %v", len(rows), err)
	}
}
