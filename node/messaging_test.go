package node

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/frame"
)

const tokenSecret = "a-secret-of-thirty-two-bytes-or-more"

func messagingRules(t testing.TB, rules string) *auth.Rules {
	t.Helper()
	c, err := destinations.ReadConfig(strings.NewReader(
		"auth: {publicNames: ['*'], jwt: {secret: " + tokenSecret + "}, messaging: " + rules + "}"))
	check(t, err)
	r, err := auth.NewRules(domain, c)
	check(t, err)
	return r
}

func tenantToken(t testing.TB, name, org string) string {
	t.Helper()
	token, err := auth.Token{User: name, Expires: time.Now().Add(time.Hour), Claims: fields{"org": org}}.
		Sign([]byte(tokenSecret))
	check(t, err)
	return token
}

func (w *world) enterTenant(name, org string) *user {
	w.t.Helper()
	u := w.dial(true)
	u.expect(200, strings.Replace(u.openMessage("open", ""), `"key"`, `"token":"`+tenantToken(w.t, name, org)+`","key"`, 1))
	return u.announced()
}

// onOneNodeAndOnTwo runs a test in which users may message those of their own org.
func onOneNodeAndOnTwo(t *testing.T, test func(t *testing.T, here, there *world)) {
	configure := func(c *Config) { c.Auth = auth.New(messagingRules(t, `[{to: {org: "{org}"}}]`), auth.Options{}) }
	t.Run("one node", func(t *testing.T) {
		w := newWorld(t, configure)
		test(t, w, w)
	})
	t.Run("cluster", func(t *testing.T) {
		a, b, _ := newCluster(t, configure)
		test(t, a, b)
	})
}

func TestMessagingRulesCoverEveryRoute(t *testing.T) {
	onOneNodeAndOnTwo(t, func(t *testing.T, here, there *world) {
		to, colleague, stranger := there.enterTenant("to", "a"), here.enterTenant("c", "a"), here.enterTenant("s", "b")
		to.expect(200, create(to, x, ""))
		const unowned = "hyperty://a.example/unowned"
		to.watch(published)
		to.watch(unowned)
		allocated := to.expect(200, to.jsonTo("domain://msg-node.a.example/address-allocation", "create", `{}`))
		owned := []string{to.url, to.url + "/p2p", to.url + "/ua", x, x + "/part", "hyperty://a.example/" + to.key.ID(),
			allocated["value"].(fields)["allocated"].([]any)[0].(string)}
		to.announced()

		stranger.name(1, to.url)
		stranger.forward(1, "no")
		stranger.expectBody("code", float64(403))
		stranger.expectNotice(1, frame.NoticeForbidden, "no")
		for _, url := range owned {
			code := 404 // as if nobody had the name
			if strings.Contains(url, to.key.ID()) {
				code = 403
			}
			stranger.expect(code, stranger.jsonTo(url, "update", `{"value":"no"}`))
			stranger.send(stranger.jsonTo(url, "response", `{"code":200,"value":"no"}`))
		}
		stranger.watch(published)
		stranger.watch(unowned)
		for _, url := range []string{published, unowned} {
			forged := fmt.Sprintf(`%s%q`+"\n,", senderMark, colleague.url)
			stranger.send(forged + stranger.jsonTo(url, "update", `{"value":"no"}`)[1:])
			stranger.expectBody("value", "no") // its own
		}
		stranger.announced()

		for _, url := range append(owned, published, unowned) {
			colleague.send(colleague.jsonTo(url, "update", `{"value":"yes"}`))
			if got := to.next(); got["body"].(fields)["value"] != "yes" || got["user"] != "c" || len(got) != 6 {
				t.Errorf("%s: got %v", url, got)
			}
		}
		colleague.name(1, to.url)
		colleague.forward(1, "yes")
		to.expectName(1, colleague.url)
		to.expectBody("user", "c")
		to.expectForward(1, "yes")
		colleague.quiet()
		stranger.quiet()
	})
}

func TestTheRegistryShowsANameOnlyToThoseWhoMayMessageIt(t *testing.T) {
	onOneNodeAndOnTwo(t, func(t *testing.T, here, there *world) {
		owner, colleague, stranger := there.enterTenant("o", "a"), here.enterTenant("c", "a"), here.enterTenant("s", "b")
		const registry, label = "domain://registry.a.example", "user://a.example/o"
		answers := func() (all []fields) {
			for _, kind := range []string{"read", "update", "delete"} {
				for _, resource := range []string{x, label} {
					request := stranger.jsonTo(registry, kind, `{"resource":"`+resource+`"}`)
					all = append(all, stranger.expect(404, request))
				}
			}
			return append(all, stranger.expect(404, stranger.jsonTo(x, "update", `{}`)))
		}
		beforeOwner := answers()
		colleague.watch(x + "/registration")
		stranger.watch(x + "/registration")

		owner.expect(200, create(owner, x, `,"user":"`+label+`"`))
		colleague.expectNotification(x, "live")
		colleague.expect(200, read(colleague, x))
		colleague.expect(200, read(colleague, label))
		if got := answers(); !reflect.DeepEqual(got, beforeOwner) {
			t.Errorf("the stranger got %v, and earlier %v", got, beforeOwner)
		}

		owner.send(owner.jsonTo(sessionURL, "close", `{}`)) // the node forgets its login before its entry
		colleague.expectNotification(x, "disconnected")
		stranger.quiet()
	})
}

func TestLosingPermissionClosesDirectConnections(t *testing.T) {
	for cause, withdraw := range map[string]func(t *testing.T, a, b *user){
		"new token": func(t *testing.T, a, _ *user) {
			a.send(a.jsonTo(sessionURL, "update", `{"token":"`+tenantToken(t, "a", "other")+`"}`))
		},
		"reload": func(t *testing.T, a, b *user) {
			for _, w := range []*world{a.world, b.world} {
				w.node.config.Auth.Apply(messagingRules(t, "[]"))
				w.node.ReviewNames()
			}
		},
	} {
		t.Run(cause, func(t *testing.T) {
			onOneNodeAndOnTwo(t, func(t *testing.T, here, there *world) {
				a, b := here.enterTenant("a", "org"), there.enterTenant("b", "org")
				a.send(a.jsonTo(b.url+"/p2p", "update", `{"value":"offer"}`))
				b.expectBody("value", "offer")
				withdraw(t, a, b)
				for u, peer := range map[*user]*user{a: b, b: a} {
					for got := (fields{}); got["peer"] != peer.url || got["revoked"] != true; {
						got = u.next()["body"].(fields)
					}
				}
			})
		})
	}
}
