package accesstest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// seedsAtOnce share a site, because a logout waits for up to a second.
const seedsAtOnce = 12

var wills = target{kind: queue, name: name{"S", "wills"}}

// A token has the rights that its user had when it was issued.
type token struct {
	testclient.Login
	user    *user
	rights  rights
	revoked bool
}

type room struct {
	name             name
	occupied, secret bool
	entries          []string // nil without a log
}

func (x *room) topic() name { return append(name{"rooms"}, x.name...) }

func (all rights) mayWrite(x *room) bool {
	return all.permit(send, topic, x.topic()) && all.permit(consume, topic, x.topic())
}

func (all rights) mayRead(x *room) bool {
	return all.mayWrite(x) || all.permit(observe, topic, x.topic())
}

func (u *user) topic() name { return name{"$users", u.name} }

// A device is a connection of a user.
type device struct {
	user    *user
	client  testclient.Client // nil for a runtime
	runtime *host.Runtime
}

// An apiRun plays one seed against the routes for logs, rooms, users and batches.
type apiRun struct {
	*run
	admin    *token
	tokens   []*token
	rooms    []*room
	member   *host.Runtime // occupies rooms
	devices  []*device
	messages chan string // the users whose devices got one
}

func TestAPIOnOneNode(t *testing.T) {
	tier.Integration(t)
	playAPI(t, seedCount(seedsAtOnce, 4), func() *site { return newSite(t, 1) })
}

func TestAPIWithRestarts(t *testing.T) {
	tier.Integration(t)
	playAPI(t, seedCount(4, 20), func() *site { return newRestartingSite(t) })
}

func TestAPIOnACluster(t *testing.T) {
	tier.Integration(t)
	playAPI(t, seedCount(4, 10), func() *site { return newCluster(t) })
}

func playAPI(t *testing.T, count int, setUp func() *site) {
	t.Parallel()
	s, total, end := setUp(), map[string]int{}, tier.FirstSeed()+count
	s.start()
	for first := tier.FirstSeed(); first < end; first += seedsAtOnce {
		var runs []*apiRun
		for seed := first; seed < min(first+seedsAtOnce, end); seed++ {
			runs = append(runs, &apiRun{run: newRun(s, seed, map[string]int{}), messages: make(chan string, 1000)})
		}
		inParallel(t, runs, (*apiRun).begin, (*apiRun).playHalf)
		if s.restarts {
			s.stop()
			s.start()
		}
		inParallel(t, runs, (*apiRun).playHalf, (*apiRun).end)
		for _, r := range runs {
			for event, n := range r.tally {
				total[event] += n
			}
		}
	}
	t.Log(total)
}

func inParallel(t *testing.T, runs []*apiRun, phases ...func(*apiRun)) {
	var group sync.WaitGroup
	for _, r := range runs {
		group.Go(func() {
			defer func() {
				if failure := recover(); failure != nil {
					t.Errorf("seed %s: %v\nafter these steps:\n%s", r.prefix[1:], failure, strings.Join(r.trace, "\n"))
				}
			}()
			for _, phase := range phases {
				phase(r)
			}
		})
	}
	if group.Wait(); t.Failed() {
		t.FailNow()
	}
}

func (r *apiRun) begin() {
	r.root = &user{name: r.prefix + "-root", rights: append(rights{{name{"$users", oneWord}, "", uses}}, allRights...)}
	r.admin = &token{Login: r.login(r.root, nil), user: r.root, rights: r.root.rights}
	for _, id := range []string{"ann", "ann.lee@example.org", "auth0|1/2"} {
		r.users = append(r.users, &user{name: r.prefix + "-" + id})
	}
	for _, n := range []name{{"S"}, {"S", "a"}, {"S", "a", "b"}, {"S", "a.b"}, {"$S", "b"}} {
		occupied := r.chance(50)
		r.rooms = append(r.rooms, &room{name: n, occupied: occupied, secret: occupied && r.chance(30)})
		r.used = append(r.used, n)
	}
	for _, u := range r.users {
		r.issue(u)
	}
	must(0, testclient.Post(r.admin.Login, "queues", sending(r.dotted(wills.name), "first", false)))
}

// issue makes a token with rights for queues, topics, rooms and users, or with wildcards that may cover several.
func (r *apiRun) issue(u *user) *token {
	u.rights = append(r.rights(), r.rights()...)
	for i := range u.rights {
		x := &u.rights[i]
		switch r.IntN(5) {
		case 0, 1:
			x.pattern = append(name{"rooms"}, x.pattern...)
		case 2, 3: // a pattern cannot have the slash of the last user
			x.pattern = name{pick(r.generator, "$users", "$users", "$users", oneWord, anyWords),
				pick(r.generator, oneWord, anyWords, r.users[0].name, r.users[1].name)}
		}
		if r.chance(30) {
			x.uses = append(x.uses, observe)
		}
	}
	u.rights = append(u.rights, right{wills.name, "", []string{send, create}})
	k := &token{Login: r.login(u, nil), user: u, rights: u.rights}
	r.logf("token %s of %s has the rights %v", k.ID, u.name, u.rights)
	r.tokens = append(r.tokens, k)
	return k
}

func (r *apiRun) node() testclient.Node { return pick(r.generator, r.site.nodes...) }

func (r *apiRun) connectRuntime(token string) *host.Runtime {
	runtime := must(host.Connect(context.Background(), r.node().URL(), host.Options{NoDirect: true, Token: token}))
	must(0, runtime.Ready(context.Background()))
	return runtime
}

func (r *apiRun) playHalf() {
	r.member = r.connectRuntime(r.admin.Token)
	defer r.member.Close()
	for _, x := range r.rooms {
		if x.occupied {
			o := host.JoinOptions{Secret: map[bool]string{true: secret}[x.secret]}
			must(r.member.Join(context.Background(), r.dotted(x.name), o))
		}
	}
	for range stepsPerSeed {
		r.step()
	}
	for _, d := range r.devices {
		if d.client != nil {
			d.client.Close()
		} else {
			d.runtime.Close()
		}
	}
	r.devices = nil
	r.awaitPresence()
}

func (r *apiRun) end() {
	defer r.logOut(r.root)
	r.deliver(letter{id: "first", to: wills}, false) // and no will
	for _, p := range r.queues {
		if p != nil {
			r.compare(p, must(r.native(r.root).Ask(fields{"do": "peek", "at": r.spell("native", p.from, false)}, "")))
		}
	}
	for _, x := range r.rooms {
		r.readLog(r.admin, x)
	}
	if len(r.messages) > 0 {
		panic("a device of " + <-r.messages + " received a message that it must not")
	}
}

// call checks the status, which is 401 for a revoked token whatever the model says of its rights. It reports success.
func (r *apiRun) call(k *token, line, body string, want int, into any) bool {
	method, path, _ := strings.Cut(line, " ")
	r.logf("token %s: %s %s", k.ID, line, body)
	target := fmt.Sprintf("http://%s/api/v1/%s", r.node().Addr(testclient.HTTP), path)
	request := must(http.NewRequest(method, target, strings.NewReader(body)))
	request.Header.Set("Authorization", "Bearer "+k.Token)
	request.Close = true // a kept connection would not survive a restart
	response := must(http.DefaultClient.Do(request))
	defer response.Body.Close()
	if k.revoked {
		want = 401
	}
	text := must(io.ReadAll(response.Body))
	if response.StatusCode != want {
		panic(fmt.Sprintf("the status must be %d, but the node answered %d %s", want, response.StatusCode, text))
	}
	if r.tally[fmt.Sprint(want)]++; want == 200 && into != nil {
		must(0, json.Unmarshal(text, into))
	}
	return want == 200
}

// list returns this seed's items of a listing, each with its number of connections if it has one.
func (r *apiRun) list(k *token, what, query string) (items []string, ok bool) {
	for after := ""; ; {
		var page struct {
			Logs, Rooms, Users []struct {
				Room, User  string
				Connections int
			}
			Next string
		}
		if !r.call(k, "GET "+what+"?after="+url.QueryEscape(after)+query, "", 200, &page) {
			return nil, false
		}
		for _, item := range slices.Concat(page.Logs, page.Rooms, page.Users) {
			text := item.Room + item.User + strings.Repeat("+", item.Connections)
			owner := strings.FieldsFunc(text, func(c rune) bool { return strings.ContainsRune("$.-", c) })[0]
			if owner == r.prefix && item.User != r.root.name {
				items = append(items, text)
			}
		}
		if after = page.Next; after == "" {
			return items, true
		}
	}
}

func same[T comparable](got, want []T) {
	if !slices.Equal(got, want) {
		panic(fmt.Sprintf("got %v, want %v", got, want))
	}
}

// retry is for what reaches the queue owner, or a socket, a little later.
func (r *apiRun) retry(what string, done func() bool) {
	trace := r.trace
	for late := time.Now().Add(timeouts.Long); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(late) {
			panic("still waiting until " + what)
		}
		r.trace = trace
	}
}
