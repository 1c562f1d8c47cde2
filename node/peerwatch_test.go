package node

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
)

const byOrg = `[{to: {org: "{org}"}}]`

func newTenantWorld(t *testing.T, rules string) *world {
	return newWorld(t, func(c *Config) {
		c.Auth = auth.New(messagingRules(t, rules), auth.Options{})
		c.Budget = budget.New(1 << 30)
	})
}

func (u *user) watchPeer(peer, name, permit string) {
	u.send(u.jsonTo(sessionURL, "subscribe", fmt.Sprintf(`{"peer":%q,"user":%q,"permit":%q}`, peer, name, permit)))
}

// expectPermit returns the permit.
func (u *user) expectPermit(peer string) string {
	u.t.Helper()
	body := u.next()["body"].(fields)
	if body["permitted"] != peer || body["expires"].(float64) <= 0 {
		u.t.Fatalf("got %v, want a permit for %s", body, peer)
	}
	return body["permit"].(string)
}

// permitOfBob returns the URL and permit of a runtime that only an earlier node has seen.
func permitOfBob(t *testing.T) (url, permit string) {
	w := newTenantWorld(t, byOrg)
	ann, bob := w.enterTenant("ann", "acme"), w.enterTenant("bob", "acme")
	ann.watchPeer(bob.url, "bob", "")
	return bob.url, ann.expectPermit(bob.url)
}

func TestRestartedNodeJudgesAnAbsentPeerByItsPermit(t *testing.T) {
	bob, permit := permitOfBob(t)
	w := newTenantWorld(t, byOrg)
	ann, stranger := w.enterTenant("ann", "acme"), w.enterTenant("eve", "globex")
	ann.watchPeer(bob, "bob", permit)
	if got := ann.expectPermit(bob); got != permit {
		t.Errorf("the permit has changed to %s", got)
	}
	stranger.watchPeer(bob, "bob", permit)
	stranger.expectBody("revoked", true)

	w.clock.pass(2 * returnTime)
	ann.quiet()
	w.node.config.Auth.Apply(messagingRules(t, byOrg+", revokedUsers: [bob]"))
	ann.expectBody("revoked", true)
}

func TestPeerWithoutAValidPermitMustReturn(t *testing.T) {
	bob, permit := permitOfBob(t)
	other, _ := permitOfBob(t)
	for name, ask := range map[string][3]string{
		"no permit":        {bob, "bob", ""},
		"damaged":          {bob, "bob", permit[:len(permit)-2]},
		"no base64":        {bob, "bob", "!"},
		"of another peer":  {other, "bob", permit},
		"for another user": {bob, "carl", permit},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTenantWorld(t, byOrg)
			ann := w.enterTenant("ann", "acme")
			ann.watchPeer(ask[0], ask[1], ask[2])
			ann.quiet()
			w.clock.pass(returnTime)
			ann.expectBody("revoked", true)
		})
	}
}

func TestPermitHidesTheToken(t *testing.T) {
	_, permit := permitOfBob(t)
	raw, err := base64.RawURLEncoding.DecodeString(permit)
	check(t, err)
	header, _, _ := strings.Cut(tenantToken(t, "bob", "acme"), ".")
	if strings.Contains(string(raw), header) || strings.Contains(string(raw), "acme") {
		t.Errorf("the permit shows the token: %q", raw)
	}
}

func TestWatcherHearsOfEachNewToken(t *testing.T) {
	onOneNodeAndOnTwo(t, func(t *testing.T, here, there *world) {
		ann, bob := here.enterTenant("ann", "acme"), there.enterTenant("bob", "acme")
		ann.watchPeer(bob.url, "bob", "")
		ann.expectPermit(bob.url)
		bob.expect(200, bob.jsonTo(sessionURL, "update", `{"token":"`+tenantToken(t, "bob", "globex")+`"}`))
		ann.expectBody("revoked", true)
	})
}

func TestWatchesAreBoundedAndReleased(t *testing.T) {
	w := newTenantWorld(t, byOrg)
	ann := w.enterTenant("ann", "acme")
	peer := func(i int) string { return fmt.Sprintf("runtime://%s/peer%d", domain, i) }
	for i := range maxWatches + 1 {
		ann.watchPeer(peer(i), "bob", "")
	}
	ann.expectBody("peer", peer(maxWatches))
	ann.send(ann.jsonTo(sessionURL, "unsubscribe", fmt.Sprintf(`{"peer":%q}`, peer(0))))
	ann.watchPeer(peer(maxWatches), "bob", "")
	ann.quiet()
	ann.expect(400, ann.jsonTo(sessionURL, "subscribe", `{"peer":"bob"}`))
	ann.drop()
	w.until("the watches are released", func() bool { return w.node.config.Budget.UsedBy(budget.Subscriptions) == 0 })
}
