package node

import (
	"fmt"
	"regexp"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// issuer numbers what it gives out.
type issuer struct {
	lifetime time.Duration
	delay    time.Duration // how long issuing takes
	issued   atomic.Int64
}

func (i *issuer) Issue(user string) (ICEServer, time.Duration) {
	time.Sleep(i.delay)
	name := strconv.FormatInt(i.issued.Add(1), 10) + ":" + user
	return ICEServer{URLs: []string{"turn:turn.a.example"}, Username: name, Credential: "secret of " + name}, i.lifetime
}

// turnUser is the user that a body names for the issued server, which stands behind the configured one.
func turnUser(t *testing.T, body fields) string {
	t.Helper()
	servers, _ := body["iceServers"].([]any)
	if len(servers) != 2 {
		t.Fatalf("ICE servers: %v", body)
	}
	server := servers[1].(fields)
	name, _ := server["username"].(string)
	if server["credential"] != "secret of "+name || server["urls"].([]any)[0] != "turn:turn.a.example" {
		t.Errorf("ICE server: %v", server)
	}
	return name
}

func TestRuntimesGetCredentialsOfTheirOwn(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.AllowUnsigned, c.Issuer = true, &issuer{lifetime: time.Hour} })
	u := w.dial(true)
	body := u.expect(200, u.openMessage("open", ""))
	id := u.url[len("runtime://a.example/"):]
	if name := turnUser(t, body); name != "1:"+id || body["iceExpires"] != 3600.0 {
		t.Errorf("user %s for %v s", name, body["iceExpires"])
	}
	again := u.again()
	if name := turnUser(t, again.expect(200, again.openMessage("re-open", body["runtimeToken"].(string)))); name != "2:"+id {
		t.Errorf("user %s after a re-open", name)
	}
	old := w.dial(false)
	if name := turnUser(t, old.expect(200, `{"id":1,"type":"open","from":"runtime://a.example/x","to":"mn:/session"}`)); name != "3:unsigned" {
		t.Errorf("user %s of a runtime that proved nothing", name)
	}
}

// Credentials are renewed after half of their life by the node's clock, not before, and once, even if issuing takes
// longer than a tick.
func TestCredentialsAreRenewedInTime(t *testing.T) {
	given := &issuer{lifetime: time.Hour, delay: 5 * time.Millisecond}
	w := newWorld(t, func(c *Config) {
		c.Limits.PingEvery = time.Millisecond // each tick checks whether a renewal is due
		c.Limits.PingLimit = timeouts.Short
		c.Issuer = given
	})
	u := w.enter()
	for renewal := 2; renewal < 5; renewal++ {
		w.clock.pass(given.lifetime/2 - 1)
		looked := w.clock.read() + 3 // a look under way, a whole one, and the next
		w.until("the node looks at its clock", func() bool { return w.clock.read() >= looked })
		if n := given.issued.Load(); n != int64(renewal-1) {
			t.Fatalf("%d credentials were issued, where %d are good", n, renewal-1)
		}
		w.clock.pass(1)
		m := u.next()
		if m["type"] != "update" || m["from"] != sessionURL || m["to"] != u.url {
			t.Fatalf("got %v", m)
		}
		if name := turnUser(t, m["body"].(fields)); name[:2] != strconv.Itoa(renewal)+":" {
			t.Errorf("renewal %d is for user %s", renewal, name)
		}
	}
}

func TestCatalogueHasCredentials(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Issuer = &issuer{lifetime: time.Minute} })
	want := `{"name":"default","constraints":{"browser":true},"configuration":{"url":"` + w.url() + `","domain":"a.example","iceServers":[{"urls":["stun:stun.a.example"]},` +
		`{"urls":["turn:turn.a.example"],"username":"1:catalogue","credential":"secret of 1:catalogue"}],"iceExpires":60}}`
	if got := body(t, w.get("/.well-known/protocolstub/default.json")); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

type issuerWithSTUN struct{ issuer }

func (*issuerWithSTUN) STUNPort() int { return 3479 }

// A TURN URL has one IP address, so clients of the other IP version need STUN by the node's host name.
func TestATURNServerIsNamedForSTUNToo(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Issuer = &issuerWithSTUN{} })
	u := w.dial(true)
	servers := fmt.Sprint(u.expect(200, u.openMessage("open", ""))["iceServers"])
	if !regexp.MustCompile(`turn:turn.a.example.*stun:[^ ]+:3479`).MatchString(servers) {
		t.Errorf("ICE servers: %s", servers)
	}
}

func TestClientsGetNewExternalIssuersAndTheirRenewals(t *testing.T) {
	w := newWorld(t, func(c *Config) {
		c.Limits.PingEvery = time.Millisecond
		c.Limits.PingLimit = timeouts.Short
	})
	u := w.enter()
	w.node.SetExternalIssuers([]Issuer{&issuer{lifetime: time.Hour}})
	if name := turnUser(t, u.next()["body"].(fields)); name[:2] != "1:" {
		t.Errorf("the first credentials are for %s", name)
	}
	w.clock.pass(time.Hour / 2)
	if name := turnUser(t, u.next()["body"].(fields)); name[:2] != "2:" {
		t.Errorf("the renewal is for %s", name)
	}
	w.node.SetExternalIssuers([]Issuer{&issuer{lifetime: time.Hour}, &issuer{lifetime: time.Minute}})
	if body := u.next()["body"].(fields); body["iceExpires"] != 60.0 || len(body["iceServers"].([]any)) != 3 {
		t.Errorf("with two issuers: %v", body)
	}
}
