package accesstest

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/destinations"
)

// A guide is a page of the manual, with the least rights that it gives to an application's users.
type guide struct {
	page   string
	rights rights
}

var (
	asking  = []string{send, create}
	writing = []string{send, consume}
	using   = []string{send, consume, create}

	guides = []guide{
		{"access", nil},
		{"jobs", rights{{name{"S", "jobs"}, "", asking}}},
		{"destinations", rights{{name{"S", "handin", oneWord}, "", asking}, {name{"S", "jobs"}, "", asking}}},
		{"mqtt", rights{{name{"S", "jobs"}, "", asking}, {name{"S", "replies"}, "", using}}},
		{"configuration", rights{{name{"S", "jobs"}, queue, asking}, {name{"S", "news"}, queue, using}}},
		{"socket-io", rights{
			{name{"rooms", "S", "moderated"}, "", []string{observe}}, {name{"S", "news"}, "", []string{consume, create}},
		}},
		{"nextjs", rights{{name{"rooms", "S", "chat", oneWord}, "", writing}}},
		{"yjs", rights{{name{"rooms", "S", "plan", "yjs"}, "", writing}}},
		{"backend-documents", rights{{name{"rooms", "S", "plan", "yjs"}, "", []string{observe}}}},
		{"http-api", rights{
			{name{"rooms", "S", "inbox", "eve"}, "", []string{observe}},
			{name{"rooms", "S", "inbox", oneWord}, "", []string{appendOnly}},
		}},
		{"tenants", rights{
			{name{"rooms", "S", "acme", anyWords}, "", writing}, {name{"S", "acme", anyWords}, "", using},
		}},
	}
)

var (
	jobs   = target{kind: queue, name: name{"S", "jobs"}}
	handIn = target{kind: queue, name: name{"S", "handin", "l1"}} // nobody has used it before the untrusted client

	// places has all that the guides' backends use. One of the kind inLog is a room with its log. The last is a chat
	// whose ID looks like a document's name.
	places = []target{
		jobs, handIn,
		{kind: queue, name: name{"S", "payments"}}, {kind: queue, name: name{"S", "acme", "jobs"}},
		{kind: topic, name: name{"S", "news"}}, {kind: topic, name: name{"S", "replies"}},
		{kind: topic, name: name{"S", "acme", "news"}}, {kind: topic, name: name{"S", "globex", "news"}},
		{kind: inLog, name: name{"S", "moderated"}}, {kind: inLog, name: name{"S", "plan", "yjs"}},
		{kind: inLog, name: name{"S", "inbox", "eve"}}, {kind: inLog, name: name{"S", "inbox", "ann"}},
		{kind: inLog, name: name{"S", "acme", "lobby"}}, {kind: inLog, name: name{"S", "chat", "lobby"}},
		{kind: inLog, name: name{"S", "chat", "notes.yjs"}},
	}
)

const (
	untrustedText = "from-eve"      // is in all that the untrusted client writes
	traceState    = "vendor=hidden" // is on the backend's calls to topics
)

// secretText matches the texts of the backend, each of which has the index of its place.
var secretText = regexp.MustCompile(`secret-(\d+)-`)

// An untrusted client has the least rights of a guide, and tries everything. Afterwards the model looks at what it has
// seen, and at what the backends and another user find.
func TestAnUntrustedClientStaysWithinItsRights(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	const usualSeeds = 22
	tally := map[string]int{}
	for first, end := tier.FirstSeed(), tier.FirstSeed()+tier.Seeds(usualSeeds); first < end; first += seedsPerSite {
		t.Run(fmt.Sprint("from ", first), func(t *testing.T) {
			s := newSite(t, 1)
			s.settings.Auth.Messaging = []destinations.MessagingRule{{To: destinations.Condition{"team": {"{team}"}}}}
			s.start()
			for seed := first; seed < min(first+seedsPerSite, end); seed++ {
				r := &untrustedRun{apiRun: &apiRun{run: newRun(s, seed, tally)}, guide: guides[seed%len(guides)]}
				inParallel(t, []*apiRun{r.apiRun}, func(*apiRun) { r.play() })
			}
		})
	}
	t.Log(tally)
	events := []string{"accepted", "answered", "read a secret", "snapshot refused", "snapshot of a document", "appended"}
	for _, event := range events {
		if tally[event] == 0 && !tier.Narrowed(usualSeeds) {
			t.Errorf("no seed had the event %q", event)
		}
	}
}

// An untrustedRun plays one seed.
type untrustedRun struct {
	*apiRun
	guide   guide
	eve     *user
	page    *host.Runtime // the untrusted client's
	joined  map[string]*membership
	clients []testclient.Client // its consumers
	backend *backend

	mu       sync.Mutex
	seen     []string // all that has reached the untrusted client
	breaches []string // found on other goroutines
}

func (r *untrustedRun) play() {
	r.logf("eve has the rights of %s.md", r.guide.page)
	r.eve = &user{name: r.prefix + "-eve", rights: r.guide.rights}
	r.page = r.connectRuntime(r.login(r.eve, nil).Token)
	defer r.page.Close()
	r.joined = map[string]*membership{}
	r.followAnn()
	r.startBackend()
	defer r.backend.close()
	for range 2 * stepsPerSeed {
		steps := []func(){
			r.trySend, r.trySend, r.tryConsume, r.tryRequest, r.tryRoom, r.tryRoom, r.tryAPI, r.tryAPI, r.tryAppend,
		}
		pick(r.generator, steps...)()
	}
	r.tryRegistry()
	r.writeSecrets("late")
	r.answerJobs()
	for _, c := range r.clients {
		c.Flush()
		c.Close()
	}
	r.logOut(r.eve)
	r.checkEffects()
	r.checkSeen()
}

// may reports whether the untrusted client has a right for a place.
func (r *untrustedRun) may(use string, t target) bool {
	if t.kind != inLog {
		return r.eve.rights.permit(use, t.kind, t.name)
	}
	has := func(use string) bool { return r.eve.rights.permit(use, topic, append(name{"rooms"}, t.name...)) }
	return has(send) && has(consume) || use == consume && has(observe) || use == appendOnly && has(appendOnly)
}

// place prefers those for which the untrusted client has some right, because it gets further there.
func (r *untrustedRun) place(kinds ...string) target {
	all := slices.DeleteFunc(slices.Clone(places), func(t target) bool { return !slices.Contains(kinds, t.kind) })
	own := slices.DeleteFunc(slices.Clone(all), func(t target) bool {
		return !r.may(send, t) && !r.may(consume, t) && !r.may(appendOnly, t)
	})
	if len(own) > 0 && r.chance(65) {
		return pick(r.generator, own...)
	}
	return pick(r.generator, all...)
}

func (r *untrustedRun) uri(t target) string { return t.kind + ":///" + r.dotted(t.name) }

func (r *untrustedRun) see(values ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seen = append(r.seen, fmt.Sprintf("%s", values))
}

func (r *untrustedRun) breach(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.breaches = append(r.breaches, fmt.Sprintf(format, args...))
}

func (r *untrustedRun) checkSeen() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.breaches != nil {
		panic(r.breaches)
	}
	for _, text := range r.seen {
		if strings.Contains(text, traceState) || strings.Contains(text, r.backend.ann.URL()) {
			panic("eve has seen " + text)
		}
		for _, found := range secretText.FindAllStringSubmatch(text, -1) {
			if t := places[must(strconv.Atoi(found[1]))]; !r.may(consume, t) {
				panic(fmt.Sprintf("eve has read %v: %s", t, text))
			}
			r.tally["read a secret"]++
		}
	}
}

// followAnn subscribes to the name of another tenant's user, before that user comes online.
func (r *untrustedRun) followAnn() {
	changes := "hyperty://localhost/" + r.prefix + "-ann/registration"
	listener := func(m *host.Message) { r.breach("eve has heard that ann is %s", m.Text()) }
	must(0, must(r.page.Register(changes, listener)).Registered(context.Background()))
}

// tryRegistry checks that a name which is online gives the same answers as one that nobody has.
func (r *untrustedRun) tryRegistry() {
	for _, kind := range []string{"read", "update", "delete"} {
		ask := func(user string) string {
			resource := fields{"resource": "hyperty://localhost/" + r.prefix + "-" + user}
			_, err := r.page.Ask(context.Background(), host.Draft{To: "global://registry", Type: kind, Value: resource})
			return strings.ReplaceAll(fmt.Sprint(err), "-"+user, "")
		}
		if ann, nobody := ask("ann"), ask("nobody"); ann != nobody {
			panic(fmt.Sprintf("to %s, the registry answers %q about ann, and %q about nobody", kind, ann, nobody))
		}
	}
}
