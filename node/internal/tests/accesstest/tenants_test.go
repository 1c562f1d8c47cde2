package accesstest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// orders has every listing of an operator, with every order that it has.
var orders = map[string][]string{
	"queues": {"name", "waiting", "ready", "delayed", "held", "consumers", "bytes", "memoryBytes", "oldestMs",
		"inPerSecond", "outPerSecond", "growing"},
	"connections": {"name", "ageMs", "waitingBytes", "roundTripMs"},
	"usage":       {"name", "bytes", "sentBytes", "subscribedBytes"},
	"rooms":       {"name", "members"},
	"logs":        {"name", "entries", "bytes", "written"},
}

var subscriptionIDs = regexp.MustCompile(`subscription:///\w+`)

// A tenant has its word in the name of all that is its own. Both tenants may consume one shared queue.
type tenant struct {
	*token
	word    string
	clients []testclient.Client
	member  *host.Runtime
	owns    map[string][]string // by route: what a listing must name
}

func TestTenantsSeeNothingOfEachOther(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	s, total := newSite(t, 1), map[string]int{}
	s.start()
	for seed := range seedCount(6, 10) {
		r := &apiRun{run: newRun(s, tier.FirstSeed()+seed, total)}
		inParallel(t, []*apiRun{r}, (*apiRun).playTenants)
	}
	t.Log(total)
}

func (r *apiRun) playTenants() {
	tenants := []*tenant{r.newTenant("acme"), r.newTenant("zenith")}
	for _, x := range tenants {
		defer x.close()
		r.consumeAs(x, "queue:///"+r.prefix+".shared")
	}
	for range 16 {
		r.work(pick(r.generator, tenants...))
	}
	for i, x := range tenants {
		r.checkTenant(x, tenants[1-i])
	}
}

func (r *apiRun) newTenant(word string) *tenant {
	u := &user{name: r.prefix + "-" + word}
	u.rights = rights{
		{name{"S", word, anyWords}, "", uses}, {name{"rooms", "S", word, anyWords}, "", uses},
		{name{"S", "shared"}, "", uses}, {u.topic(), "", uses},
	}
	k := &token{Login: r.login(u, nil), user: u, rights: u.rights}
	return &tenant{token: k, word: word, member: r.connectRuntime(k.Token), owns: map[string][]string{}}
}

func (x *tenant) close() {
	x.member.Close()
	for _, c := range x.clients {
		c.Drop()
	}
}

// consumeAs adds a consumer of any protocol that holds what it gets.
func (r *apiRun) consumeAs(x *tenant, from string) {
	login := x.Login
	login.ID = fmt.Sprint(x.word, "-device-", r.next())
	login.Manual, login.Credit, login.Durable = true, 1, strings.HasPrefix(from, "topic:")
	login.Receive = func(*testclient.Delivery) {}
	protocol := pick(r.generator, testclient.STOMP, testclient.AMQP, testclient.Native)
	c := testclient.Connect(protocol, login)
	x.clients = append(x.clients, c)
	must(0, c.Subscribe(testclient.Source{From: from}))
	if protocol != testclient.Native {
		x.owns["connections"] = append(x.owns["connections"], login.ID)
	}
}

func (r *apiRun) work(x *tenant) {
	own := r.dotted(name{"S", x.word, pick(r.generator, "a", "b", "c")})
	route := pick(r.generator, "queues", "queues", "topics", "logs", "rooms")
	switch route {
	case "rooms":
		own = fmt.Sprint(own, r.next())
		must(x.member.Join(context.Background(), own, host.JoinOptions{}))
	case "topics":
		own += ".news"
		r.consumeAs(x, "topic:///"+own)
		r.call(x.token, "POST topics/"+own, x.word, 200, nil)
		route = "queues"
	default:
		r.call(x.token, "POST "+route+"/"+own, x.word, 200, nil)
		x.owns["usage"] = append(x.owns["usage"], x.user.name)
		if route == "queues" && r.chance(50) {
			r.consumeAs(x, "queue:///"+own)
		}
	}
	x.owns[route] = append(x.owns[route], own)
}

func (r *apiRun) checkTenant(x, other *tenant) {
	var seen strings.Builder
	for _, route := range []string{"queues", "connections", "usage", "rooms", "logs"} {
		for _, sort := range orders[route] {
			all := r.readAll(x, route, "&sort="+sort)
			seen.WriteString(all)
			for _, own := range x.owns[route] {
				if sort == "name" && !strings.Contains(all, own) { // rows can move between the pages of other orders
					panic(fmt.Sprintf("%s lacks %s: %s", route, own, all))
				}
			}
		}
		if found := r.readAll(x, route, "&contains="+other.word); found != "" {
			panic("a search has found " + found)
		}
	}
	var shared json.RawMessage
	r.call(x.token, "GET queues/"+r.prefix+".shared", "", 200, &shared)
	seen.Write(shared)
	if strings.Count(string(shared), `"heldBytes"`) != 2 || strings.Count(string(shared), `"connection"`) != 1 {
		panic("one of the two consumers must be named in " + string(shared))
	}
	if strings.Contains(seen.String(), other.word) {
		panic(x.word + " has seen " + seen.String())
	}
	for _, id := range subscriptionIDs.FindAllString(r.readAll(other, "queues", ""), -1) {
		r.call(other.token, "GET queues/"+url.PathEscape(id), "", 200, nil)
		r.call(x.token, "GET queues/"+url.PathEscape(id), "", 404, nil)
		r.call(x.token, "GET queue-messages/"+url.PathEscape(id), "", 404, nil)
		r.call(x.token, "GET dead-letters/"+url.PathEscape(id), "", 404, nil)
		r.call(other.token, "GET dead-letters/"+url.PathEscape(id), "", 403, nil) // all tenants share that queue
		r.tally["subscriptions"]++
	}
	for _, own := range other.owns["queues"] {
		r.call(x.token, "GET queues/"+own, "", 403, nil)
		r.call(x.token, "GET queue-messages/"+own, "", 403, nil)
		r.call(x.token, "GET dead-letters/"+own, "", 403, nil)
	}
	r.call(x.token, "GET usage?user="+other.user.name, "", 403, nil)
}

// readAll returns the rows of all pages. Their total, and the sum of their messages, must count no other rows.
func (r *apiRun) readAll(x *tenant, route, query string) string {
	var rows []json.RawMessage
	var page map[string]json.RawMessage
	for after := ""; page == nil || after != ""; {
		page = nil
		r.call(x.token, "GET "+route+"?limit=2&after="+url.QueryEscape(after)+query, "", 200, &page)
		var more []json.RawMessage
		must(0, json.Unmarshal(page[route], &more))
		rows = append(rows, more...)
		after = ""
		_ = json.Unmarshal(page["next"], &after)
	}
	text, waiting := "", 0
	for _, row := range rows {
		var counts struct{ Waiting int }
		must(0, json.Unmarshal(row, &counts))
		text += string(row)
		waiting += counts.Waiting
	}
	stable := !strings.Contains(query, "sort=") || strings.HasSuffix(query, "=name")
	for field, want := range map[string]int{"total": len(rows), "waiting": waiting} {
		if got := string(page[field]); stable && got != "" && got != fmt.Sprint(want) {
			panic(fmt.Sprintf("%s%s has the %s %s for %s", route, query, field, got, text))
		}
	}
	r.tally["rows"] += len(rows)
	return text
}
