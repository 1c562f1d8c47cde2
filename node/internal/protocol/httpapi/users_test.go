package httpapi_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

var userRights = destinations.Right{Pattern: "$users.*", Send: true, Browse: true, Manage: true}

func (s site) admin() site { return s.with(token("admin", allRights, userRights)) }

// device connects a client that passes on the messages to its user.
func (s site) device(o host.Options, got chan<- string) *host.Runtime {
	r := s.connect(o)
	must(r.Register(r.URL()+"/user", func(m *host.Message) { got <- m.User + ": " + m.Text() }))
	return r
}

var eventually = testbed.Eventually

// admits tries a token at the node itself. Calls of the API are checked by the queue owner.
func (s site) admits(token string) bool {
	login, err := s.Services().Auth.LoginCaller("test", token, "")
	if err == nil {
		login.Close()
	}
	return err == nil
}

func TestAMessageToAUserReachesEachClientThatListens(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{Settings: withLogins(), STOMP: "127.0.0.1:0"})
	ids := []string{"#", "a/b//c", "ann", "ann.lee@example.org", `ann\.lee@example\.org`, "auth0|123", "x+y z%"}
	got := make(chan string, 10)
	for _, id := range ids {
		s.device(host.Options{Token: token(id)}, got)
	}
	s.device(host.Options{Name: "ann"}, got)
	s.connect(host.Options{Token: token("ann")})
	defer testclient.Connect("stomp", testclient.Login{Node: s, Token: token("ann")}).Close()
	for _, id := range ids {
		connections, received := 1, 1
		if id == "ann" {
			connections, received = 4, 2
		}
		s.admin().call("POST users/"+url.PathEscape(id)+"/send"+patient, id).
			is(200, fmt.Sprintf(`{"connections":%d,"received":%d,"unconfirmed":0}`, connections, received))
		for range received {
			equal(t, <-got, "admin: "+id)
		}
	}
	s.admin().call("POST users/nobody/send", "").is(200, `"connections":0`)
	s.admin().call("POST users/%00/send", "").is(400, "control characters")
	s.admin().call("POST batch"+patient, batchOf(`{"user": "auth0|123", "text": "x"}`)).is(200, `"received":1`)
	equal(t, <-got, "admin: x")
	equal(t, fmt.Sprint(s.admin().list("users", "user", "")), fmt.Sprint(ids))
	equal(t, len(got), 0)
}

func TestARefusalNamesTheRightThatAllowsTheCall(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{Settings: withLogins()})
	asked := regexp.MustCompile(`on the topic (\S+)`)
	for _, id := range []string{"Zm9v/YmFy", `CORP\ann`, "https://idp.example/u#1", "a*b", "+"} {
		for _, route := range []string{"POST users/%s/send", "POST logs/%s", "DELETE logs/%s"} {
			call := func(id, pattern string) result {
				right := destinations.Right{Pattern: pattern, Send: true, Consume: true, Manage: true}
				return s.with(token("shop", right)).call(fmt.Sprintf(route, url.PathEscape(id)), "1")
			}
			var refusal struct{ Text string }
			testbed.Check(t, json.Unmarshal([]byte(call(id, "other").is(403).body), &refusal))
			pattern := asked.FindStringSubmatch(refusal.Text)[1]
			call(id, pattern).is(200)
			call("ann", pattern).is(403)
		}
	}
	group := s.with(token("shop", destinations.Right{Pattern: "$users.acme.*", Send: true}))
	group.call("POST users/acme.ann/send", "1").is(403, "$users.acme.* cannot match a group of users")
}

func TestAClientThatDoesNotAnswerIsUnconfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{Settings: withLogins()})
		got := make(chan string, 1) // the listener blocks with the second message
		s.device(host.Options{Name: "ann"}, got)
		s.admin().call("POST users/ann/send", "1").is(200, `"received":1`)
		s.admin().call("POST users/ann/send", "2").is(200, `"received":0,"unconfirmed":1`).after(10 * time.Second)
		<-got // before the device closes, or its listener may never get the second message
		<-got
	})
}

func TestTheMessagingRulesApplyToUsers(t *testing.T) {
	t.Parallel()
	settings := withLogins()
	settings.Auth.Messaging = []destinations.MessagingRule{{To: destinations.Condition{"user": {"admin"}}}}
	s := start(t, server.Config{Settings: settings})
	s.device(host.Options{Name: "ann"}, make(chan string, 1))
	s.with(token("eve", userRights)).call("POST users/ann/send"+patient, "x").is(403)
	s.admin().call("POST users/ann/send"+patient, "x").is(200, `"received":1`)
}

func TestALogoutRefusesEveryTokenThatMayBeOlder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{Settings: withLogins()})
		issuedAt := func(iat any) string {
			claims := jwt.MapClaims{"sub": "ann", "exp": time.Now().Add(time.Hour).Unix(), "iat": iat}
			return must(jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret)))
		}
		now := time.Now()
		ahead := issuedAt(now.Unix() + 2)
		old := []string{token("ann"), ahead, issuedAt(nil), issuedAt("soon"), issuedAt(now.UnixMilli())}
		s.connect(host.Options{Token: ahead})
		for _, token := range old {
			s.with(token).call("GET users", "").is(200)
		}
		s.call("POST users/ann/logout", "").is(403, "$users.ann") // with # and every permission
		s.admin().call("POST users/ann/logout", "").is(200, `"closed":1`, `"durable":false`)
		s.with(token("ann")).call("GET users", "").is(200)
		s.admin().call("GET users", "").is(200, `"users":[]`)
		must(0, s.Reload())
		for _, token := range old {
			s.with(token).call("GET users", "").is(401)
		}
		startInBubble(t, server.Config{}).call("POST users/ann/logout", "").is(403, "no logins")
	})
}

func TestAPasscodeLogsInAgainAfterALogout(t *testing.T) {
	t.Parallel()
	settings := withLogins()
	settings.Users = []destinations.User{{Name: "ann", Passcode: must(destinations.HashPasscode("open"))}}
	s := start(t, server.Config{Settings: settings})
	for range 2 {
		login := must(s.Services().Auth.Login(auth.Credentials{Protocol: "stomp", Name: "ann", Password: "open"}))
		s.admin().call("POST users/ann/logout", "").is(200, `"closed":1`)
		equal(t, login.Err() != nil, true)
		login.Close()
	}
}

func TestALogoutOutlastsARestartAndAnExport(t *testing.T) {
	t.Parallel()
	config := server.Config{DataDir: t.TempDir(), Settings: withLogins()}
	s, old := start(t, config), token("auth0|123")
	s.admin().call("POST users/auth0%7C123/logout", "").is(200, `"durable":true`)
	s.Close()
	var archive bytes.Buffer
	must(server.Export(t.Context(), config, &archive, server.TransferOptions{}))
	imported := server.Config{DataDir: t.TempDir(), Settings: withLogins()}
	must(server.Import(t.Context(), imported, &archive, server.TransferOptions{}))
	for _, c := range []server.Config{config, imported} {
		s := start(t, c)
		s.with(old).call("GET users", "").is(401, "logged out")
		s.with(token("auth0|123")).call("GET users", "").is(200)
	}
}

func TestUsersOfACluster(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	sites, configs := startCluster(t)
	old, got := token("ann"), make(chan string, 3)
	for _, s := range sites {
		s.device(host.Options{Token: old}, got)
	}
	owner := slices.IndexFunc(sites, func(s site) bool { return s.Services().Broker != nil })
	away, other := (owner+1)%3, (owner+2)%3
	admin := sites[other].admin()
	online := func(want string) {
		body := fmt.Sprintf(`{"total":%d,"users":[%s]}`+"\n", strings.Count(want, "{"), want)
		eventually(t, want, func() bool { return admin.call("GET users", "").body == body })
	}
	online(`{"user":"ann","connections":3}`)
	nodes := map[string]bool{}
	for _, row := range admin.connections("?user=ann").Connections {
		nodes[row.Node] = true
		equal(t, row.AgeMs > 0 && row.RoundTripMs > 0, true)
	}
	equal(t, len(nodes), 3)
	admin.call("POST users/ann/send"+patient, "x").is(200, `"received":3`)
	sites[away].Close()
	online(`{"user":"ann","connections":2}`)

	admin.call("POST users/ann/logout", "").is(200, `"closed":2`)
	equal(t, sites[owner].admits(old) || sites[other].admits(old), false)
	online("")
	sites[away] = start(t, configs[away])
	equal(t, sites[away].admits(old), false)
	equal(t, sites[away].admits(token("ann")), true)

	var group sync.WaitGroup
	for i := range sites {
		group.Go(sites[i].Close)
	}
	group.Wait()
	for i := range sites {
		configs[i].ClusterTimeout = 0 // the last owner could not resign, so its lease has to expire
		group.Go(func() { equal(t, start(t, configs[i]).admits(old), false) })
	}
	group.Wait()
}
