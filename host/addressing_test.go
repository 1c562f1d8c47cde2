package host_test

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
)

const filesAt = "hyperty://localhost/files"

func listenAt(t *testing.T, r *host.Runtime, name string, listener host.Listener) *host.Endpoint {
	t.Helper()
	e, err := r.Register(name, listener)
	host.Check(t, err)
	host.Check(t, e.Ready(t.Context()))
	return e
}

// wantWarnings checks the addresses of the problems so far that contain a text. It works once for each runtime.
func wantWarnings(t *testing.T, r *host.Runtime, text string, want ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	var got []string
	for e := range r.Events(ctx) {
		if p, ok := e.(host.Problem); ok && strings.Contains(p.Text, text) {
			got = append(got, strings.Fields(p.Text)[0])
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("warned of %q, want %q", got, want)
	}
}

func TestThePathsOfANameAreItsOwners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, ctx := serveInBubble(t, ""), t.Context()
		owner, other, spy := node.Connect(host.Options{}), node.Connect(host.Options{}), node.Connect(host.Options{})
		listenAt(t, owner, filesAt+"/*", func(m *host.Message) { m.Reply(m.Encrypted) })
		for _, path := range []string{"/status", "/changes", "/children", "/children/a.jpg"} {
			e, err := spy.Register(filesAt+path, func(*host.Message) { t.Error("overheard", path) })
			host.Check(t, err)
			host.WantError(t, e.Ready(ctx), host.NameTaken)
			reply, err := other.Request(ctx, filesAt+path, "")
			host.Check(t, err)
			if reply.Text() != "true" {
				t.Errorf("%s was not encrypted", path)
			}
		}
		host.WantError(t, other.Send(ctx, filesAt+"/registration", "live"), host.UnsupportedAddress)
	})
}

func TestRequestsToAPublishAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const status = "comm://localhost/board/status"
		node, ctx := serveInBubble(t, ""), t.Context()
		owner, other := node.Connect(host.Options{}), node.Connect(host.Options{})
		listenAt(t, owner, "comm://localhost/board", nil)
		listenAt(t, owner, status, func(m *host.Message) { m.Reply(m.Encrypted) })
		_, err := other.Request(ctx, status, "")
		host.WantError(t, err, host.UnsupportedAddress, "publish address")
		_, err = other.Ask(ctx, host.Draft{To: status, Value: "", Type: "read"})
		host.Check(t, err)
		reply, err := owner.Request(ctx, status, "")
		host.Check(t, err)
		if reply.Text() != "false" {
			t.Error("a publication, which the node gets too, is called encrypted")
		}
	})
}

func TestRegistryIsReadAndHeard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, ctx := serveInBubble(t, ""), host.TestContext(t)
		me := node.Connect(host.Options{})
		notices := listenAt(t, me, filesAt+"/registration", nil)
		// The lookup for this message shares the listener's subscription, and ends first.
		sent := me.Post(host.Draft{To: filesAt, Value: ""})
		time.Sleep(time.Second)
		owner := node.Connect(host.Options{Name: "files", Listener: func(*host.Message) {}})
		_, err := sent.Wait(ctx)
		host.Check(t, err)
		for _, to := range []string{"domain://registry.localhost", "global://registry"} {
			answer, err := me.Ask(ctx, host.Draft{To: to, Type: "read", Value: map[string]string{"resource": filesAt}})
			if err != nil || !strings.Contains(answer.Text(), owner.URL()) {
				t.Fatalf("%s answered %v, %v", to, answer, err)
			}
		}
		host.Check(t, owner.Close())
		for _, want := range []string{"live", "disconnected"} {
			if m, err := notices.Receive(ctx); err != nil || m.Text() != want {
				t.Fatalf("heard %v, %v; want %s", m, err, want)
			}
		}
	})
}

func TestExplainWaitsForTheFirstConnection(t *testing.T) {
	url, ctx := serve(t, withLogins), host.TestContext(t)
	owner := connect(t, url, host.Options{Token: token(t, "files", time.Hour), Name: "files"})
	host.Check(t, owner.Ready(ctx))
	for range 5 {
		me := connect(t, url, host.Options{Token: token(t, "ann", time.Hour)})
		if x, err := me.Explain(ctx, filesAt); err != nil || x.Peer != owner.URL() {
			t.Errorf("%+v, %v", x, err)
		}
	}
}

// If the question and the connection share a step, the core answers before it learns what the host already knows.
func TestExplainAsksAgainIfTheConnectionOpensMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, ctx := serveInBubble(t, withLogins), host.TestContext(t)
		owner := node.Connect(host.Options{Token: token(t, "files", time.Hour), Name: "files"})
		host.Check(t, owner.Ready(ctx))
		slowToken := func(context.Context) (string, error) {
			time.Sleep(time.Second)
			return token(t, "ann", time.Hour), nil
		}
		options := host.Options{NoDirect: true, Dial: node.Network.Dial, TokenFunc: slowToken}
		me, err := host.Connect(ctx, node.URL(), options)
		host.Check(t, err)
		defer me.Close()
		go host.StallLoop(me, 2*time.Second)
		synctest.Wait()
		if x, err := me.Explain(ctx, filesAt); err != nil || x.Peer != owner.URL() {
			t.Errorf("%+v, %v", x, err)
		}
	})
}

func TestCallsThatAPolicyBlocksSaySo(t *testing.T) {
	page, err := os.ReadFile("../docs/policy.md")
	host.Check(t, err)
	firstExample := regexp.MustCompile("(?s)```json(.*?)```").FindSubmatch(page)[1]
	synctest.Test(t, func(t *testing.T) {
		node, ctx := serveInBubble(t, ""), host.TestContext(t)
		me := node.Connect(host.Options{Policy: onlyAlice})
		calls := func() []error {
			sendErr := me.Queue("jobs").Send(ctx, 1)
			_, consumeErr := me.Queue("jobs").Consume(ctx, func(*host.Delivered) error { return nil })
			_, joinErr := me.Join(ctx, "lobby", host.JoinOptions{})
			return []error{sendErr, consumeErr, joinErr}
		}
		for _, err := range calls() {
			host.WantError(t, err, host.Refused, "policy blocks", "may have been delivered")
		}
		wantWarnings(t, me, "is blocked", "hyperty://localhost/destinations", "hyperty://localhost/destinations/rooms")

		host.Check(t, me.SetPolicy(ctx, string(firstExample)))
		for _, err := range calls() {
			host.Check(t, err)
		}
		stranger := node.Connect(host.Options{Listener: func(m *host.Message) { m.Reply("") }})
		_, err := me.Request(ctx, stranger.Address(), "")
		host.WantError(t, err, host.Refused, "policy blocks")
	})
}

func TestANameStandsForTheOwnDomain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, ctx := serveInBubble(t, ""), t.Context()
		owner, me := node.Connect(host.Options{}), node.Connect(host.Options{})
		listenAt(t, owner, "files/*", func(m *host.Message) { m.Reply(m.To) })
		host.Check(t, me.Send(ctx, "files/a", 1))
		answer, err := me.Request(ctx, "files/b", 1)
		host.Check(t, err)
		explanation, err := me.Explain(ctx, "files/b")
		host.Check(t, err)
		if answer.Text() != filesAt+"/b" || explanation.By != "session" {
			t.Errorf("answered %q, and explained %+v", answer.Text(), explanation)
		}
		host.WantError(t, me.Send(ctx, "", 1), host.BadAddress)
	})
}
