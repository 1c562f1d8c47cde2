package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/runtime/message"
)

// queueNode is a node whose users have different permissions. The runtime is logged in as admin.
type queueNode struct {
	*host.Runtime
	t        *testing.T
	ctx      context.Context
	url, dir string
}

func startQueueNode(t *testing.T, config string) *queueNode {
	ctx, cancel := context.WithTimeout(context.Background(), timeouts.Long)
	t.Cleanup(cancel)
	n := &queueNode{t: t, ctx: ctx, dir: t.TempDir()}
	key := func(name string) *identity.Key {
		k, err := identity.LoadOrNew(filepath.Join(n.dir, name))
		check(t, err)
		return k
	}
	config += "\nusers:\n"
	for user, rights := range map[string]string{
		"admin":   "manage: true, send: true, consume: true, createAddress: true",
		"viewer":  "browse: true",
		"janitor": "manage: true",
		"sender":  "send: true",
	} {
		config += fmt.Sprintf("- {name: %s, keys: [%s, %s], rights: [{pattern: '#', %s}]}\n",
			user, key(user).ID(), key(user+"-app").ID(), rights)
	}
	file := filepath.Join(n.dir, "node.yaml")
	check(t, os.WriteFile(file, []byte(config), 0o600))
	n.url = start(t, "serve", "--no-web", "--listen", "127.0.0.1:0", "--config", file).url(t)
	n.Runtime = join(ctx, t, n.url, host.Options{Key: key("admin-app")})
	return n
}

func (n *queueNode) run(user, command string) (code int, output string) {
	args := append(strings.Fields(command), "--node", n.url, "--relay-only", "--key", filepath.Join(n.dir, user))
	code, out, problems := once("", args...)
	return code, out + problems
}

func (n *queueNode) expect(user, command string, wantCode int, want string) {
	n.t.Helper()
	code, output := n.run(user, command)
	if code != wantCode || !strings.Contains(output, want) || strings.ContainsAny(output, "\x1b\u009b") {
		n.t.Errorf("%s as %s: exit %d with %q, want %d with %q", command, user, code, output, wantCode, want)
	}
}

func TestDeadLetterCommands(t *testing.T) {
	n := startQueueNode(t, "addressSettings: [{match: jobs, maxDeliveryAttempts: 1, deadLetter: 'queue:///dead-letters'}]")
	n.expect("viewer", "dead-letters peek", 0, "0 of 0 messages")
	for range 4 {
		check(t, n.Queue("jobs").Send(n.ctx, "job\x1b[2J\u009b\nuser: root"))
	}
	consumer, err := n.Queue("jobs").Consume(n.ctx, func(*host.Delivered) error { return errors.New("failed") })
	check(t, err)
	for states := []host.DestinationState(nil); len(states) == 0 || states[0].Waiting < 4; {
		states, err = n.Destinations(n.ctx, "dead-letters")
		check(t, err)
	}
	check(t, consumer.Close(n.ctx))

	n.expect("stranger", "dead-letters peek", 1, "login")
	n.expect("sender", "dead-letters peek", 1, "browse")
	n.expect("viewer", "dead-letters purge", 1, "manage")
	n.expect("viewer", "dead-letters requeue", 1, "manage")
	n.expect("janitor", "dead-letters requeue", 1, "send")
	n.expect("admin", "dead-letters purge --limit 0", 2, "at least 1")
	n.expect("admin", "dead-letters purge #", 1, "pattern")
	n.expect("admin", "dead-letters purge typo", 1, "queue:///typo")
	n.expect("admin", "dead-letters requeue --to dead-letters", 1, "the queue it is in")
	n.expect("viewer", "dead-letters peek", 0, "user: admin\nheaders:\n  original-address: queue:///jobs\n")
	n.expect("viewer", "dead-letters peek --json --limit 1", 0, "1 of 4 messages")
	n.expect("admin", "dead-letters requeue --limit 1", 0, "Requeued 1 message")
	n.expect("admin", "dead-letters requeue --limit 1 --to later", 0, "Requeued 1 message")
	n.expect("janitor", "dead-letters purge", 0, "Purged 2 messages")
	n.expect("viewer", "peek jobs", 0, `\nuser: root`)
	n.expect("viewer", "peek", exitUsage, "the name of a queue")
	n.expect("viewer", "dead-letters peek later", 0, "1 of 1 message")
}

func TestDeleteLog(t *testing.T) {
	n := startQueueNode(t, "")
	room, err := n.Join(n.ctx, "notes", host.JoinOptions{Secret: "only the members know this"})
	check(t, err)
	log, err := room.OpenLog(n.ctx, host.RoomLogOptions{})
	check(t, err)
	check(t, log.Append(n.ctx, "one"))
	n.expect("sender", "rooms delete-log notes", 1, "needs the permission manage")
	n.expect("janitor", "rooms delete-log notes", 0, "Deleted the log of notes")
	n.expect("janitor", "rooms delete-log notes", 1, `the room "notes" has no log`)

	check(t, log.Append(n.ctx, "two"))
	n.expect("sender", "rooms delete-log notes --permanent", 1, "needs the permission manage")
	n.expect("janitor", "rooms delete-log notes --allow-reuse", 1, "was not deleted permanently")
	n.expect("janitor", "rooms delete-log notes --permanent", 0, "Deleted the log of notes permanently")
	n.expect("janitor", "rooms delete-log notes", 1, `the room "notes" has no log`)
	if err := log.Append(n.ctx, "three"); err == nil || !strings.Contains(err.Error(), "deleted permanently") {
		t.Errorf("an append after the deletion: %v", err)
	}
	n.expect("sender", "rooms delete-log notes --allow-reuse", 1, "needs the permission manage")
	n.expect("janitor", "rooms delete-log notes --allow-reuse", 0, "can have a log again")
	check(t, log.Append(n.ctx, "four"))
}

func TestReadLogAndErase(t *testing.T) {
	n := startQueueNode(t, "")
	room, err := n.Join(n.ctx, "chat", host.JoinOptions{Secret: "only the members know this"})
	check(t, err)
	log, err := room.OpenLog(n.ctx, host.RoomLogOptions{})
	check(t, err)
	check(t, log.Append(n.ctx, []byte{1}, map[string]int{"n": 2}))
	id, err := log.AppendEntry(n.ctx, "three\u009b")
	check(t, err)
	check(t, os.WriteFile(filepath.Join(n.dir, "secret"), []byte("only the members know this\n"), 0o600))
	read := "rooms read-log chat --secret-file " + filepath.Join(n.dir, "secret")
	n.expect("admin", "rooms read-log chat", 1, "secret")
	n.expect("admin", read+" --before 1.1", 2, "needs --last")
	n.expect("admin", read, 0, `"user":"admin","bytes":"AQ=="`)
	n.expect("admin", read+" --last 1", 0, `{"type":"entry","id":"`+id+`","time":"`)
	_, last := n.run("admin", read+" --last 1")
	_, position, _ := strings.Cut(strings.TrimSuffix(last, "\"}\n"), `"position":"`)
	n.expect("admin", read+" --last 1 --before "+position, 0, `"value":{"n":2}`)

	n.expect("janitor", "rooms erase chat", 2, "either")
	n.expect("janitor", "rooms erase chat 12", 2, "not the ID")
	n.expect("sender", "rooms erase chat "+id, 1, "permission")
	n.expect("sender", "rooms erase chat --user sender", 1, "needs the permission manage")
	n.expect("janitor", "rooms erase typo --user admin", 1, "has no log")
	n.expect("janitor", "rooms erase chat 1-1", 1, "has no entry 1-1")
	n.expect("janitor", "rooms erase chat "+id, 0, "Entries erased from chat: 1")
	n.expect("janitor", "rooms erase chat --user admin", 0, "Entries erased from chat: 2")
	n.expect("admin", read, 0, `{"type":"gap","id":"`+id+`"`)
}

func TestQueuesEscapesClientText(t *testing.T) {
	n := startQueueNode(t, "")
	options := host.ConsumeOptions{Durable: "a\x1b[31m\n9\t9"}
	_, err := n.Topic("t").Subscribe(n.ctx, func(*host.Delivered) error { return nil }, options)
	check(t, err)
	n.expect("viewer", "queues", 0, `[31m\n9\t9`)
}

func TestNativeQueueRefusalsNameTheLimit(t *testing.T) {
	tier.Integration(t)
	send := func(n *queueNode) error { // with the default deadline, which bounds the wait at a full queue
		return n.Queue("q").Send(t.Context(), make([]byte, 100<<10))
	}
	temporary := func(n *queueNode) error {
		_, err := n.TemporaryQueue(n.ctx)
		return err
	}
	consume := func(n *queueNode) error {
		_, err := n.Queue("q").Consume(n.ctx, func(*host.Delivered) error { return nil })
		return err
	}
	for _, c := range []struct {
		config, reason, key string
		use                 func(*queueNode) error
	}{
		{"addressSettings: [{match: q, maxMessages: 2}]", "queue-full", "maxMessages", send},
		{"limits: {perUser: {bytesPerSecond: 1}}", "rate-limit", "perUser.bytesPerSecond", send},
		{"limits: {memory: 16MiB}", "memory-limit", "limits.memory", send},
		{"limits: {perConnection: {subscriptions: 8}}", "subscription-limit", "perConnection.subscriptions", consume},
		{"limits: {perUser: {subscriptions: 8}}", "subscription-limit", "perUser.subscriptions", temporary},
	} {
		t.Run(c.key, func(t *testing.T) {
			n := startQueueNode(t, c.config)
			var err error
			for i := 0; i < 200 && err == nil; i++ {
				err = c.use(n)
			}
			var answer message.DestinationAnswer
			if refused, ok := errors.AsType[*host.Error](err); ok && refused.Answer != nil {
				check(t, refused.Answer.JSON(&answer))
			}
			if answer.Reason != c.reason || !strings.Contains(answer.Text, c.key) {
				t.Errorf("got %v with reason %q", err, answer.Reason)
			}
		})
	}
}
