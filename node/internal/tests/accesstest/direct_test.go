package accesstest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

// This part of the model has a receiver and its direct peers. After each step it checks three rules:
//   - A connected receiver takes nothing from a sender that the node would refuse, after revocationTime at the latest.
//   - A sender that was always permitted keeps its direct connection and loses nothing, whoever is away.
//   - The receiver sees the info of a sender's latest token: on the relay, on the direct path, and in the room.
const (
	revocationTime     = 5 * time.Second
	directStepsPerSeed = 10
)

// A party is the receiver or a sender.
type party struct {
	*directPeer
	user string
	node int // where it is connected, or away

	org       string    // in its latest token
	info      string    // in its latest token
	expires   time.Time // of its token
	loggedOut bool

	intact bool // it has never been refused
	// The receiver may still hold the permit of a token with another org, or with a later expiry.
	oldOrgPermit, oldExpiryPermit bool

	room    *host.Room
	newest  sync.Map // by member ID
	refuses sync.Map // the keys are a runtime and a value
	breach  atomic.Pointer[string]
}

const away = -1

type directRun struct {
	*generator
	site  *site
	tally map[string]int
	trace []string

	receiver  *party
	senders   []*party
	byOrg     bool // the messaging rules keep orgs apart
	serial    int
	delivered chan *host.Message
}

func TestDirectPathsOnOneNode(t *testing.T) {
	tier.Integration(t)
	playDirect(t, seedCount(24, 1), 12, func() *site { return newSite(t, 1) })
}

func TestDirectPathsOnADurableNode(t *testing.T) {
	tier.Integration(t)
	playDirect(t, seedCount(8, 10), 4, func() *site { return newRestartingSite(t) })
}

func TestDirectPathsOnACluster(t *testing.T) {
	tier.Integration(t)
	playDirect(t, seedCount(3, 20), 2, func() *site { return newCluster(t) })
}

// playDirect uses several sites at once, because its seeds mostly wait.
func playDirect(t *testing.T, count, sites int, setUp func() *site) {
	t.Parallel()
	var group sync.WaitGroup
	var played atomic.Int32
	tallies := make([]map[string]int, min(timeouts.Concurrency(sites), count))
	for i := range tallies {
		s := setUp()
		s.start()
		tallies[i] = map[string]int{}
		group.Go(func() {
			for n := int(played.Add(1)); n <= count && !t.Failed(); n = int(played.Add(1)) {
				seed := tier.FirstSeed() + n - 1
				g := &generator{Rand: rand.New(rand.NewPCG(uint64(seed), 2)), prefix: fmt.Sprint("s", seed)}
				r := &directRun{generator: g, site: s, tally: tallies[i], delivered: make(chan *host.Message, 1000)}
				if err := r.play(); err != nil {
					t.Errorf("seed %d (repeat: TIER=integration FIRST_SEED=%[1]d SEEDS=1): %v", seed, err)
				}
			}
		})
	}
	group.Wait()
	total := map[string]int{}
	for _, tally := range tallies {
		for event, n := range tally {
			total[event] += n
		}
	}
	t.Log(total)
}

func (r *directRun) logf(format string, args ...any) {
	r.trace = append(r.trace, time.Now().Format("04:05.000 ")+fmt.Sprintf(format, args...))
}

func (r *directRun) play() (err error) {
	defer func() {
		if failure := recover(); failure != nil {
			for _, p := range r.parties() {
				r.logf("the events of %s:\n%s", p.user, p.events())
			}
			err = fmt.Errorf("%v\nafter these steps:\n%s", failure, strings.Join(r.trace, "\n"))
		}
		for _, p := range r.parties() {
			go p.Close() // which waits for a node that it may not reach
		}
	}()
	r.site.settings.Auth.RevokedUsers = nil
	r.setRules(r.chance(60), false)
	r.reload()
	r.receiver = r.newParty(func(m *host.Message) { r.delivered <- m })
	r.addSender()
	for range directStepsPerSeed {
		r.step()
		r.check()
		r.checkValues()
	}
	r.tally["seeds"]++
	return nil
}

func (r *directRun) parties() []*party {
	if r.receiver == nil {
		return nil
	}
	return append([]*party{r.receiver}, r.senders...)
}

func (r *directRun) address(node int) string { return r.site.nodes[node].Addr(server.HTTP).String() }

func sign(claims jwt.MapClaims) string {
	return must(jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret)))
}

// issue gives the party a token that lasts at least this long.
func (p *party) issue(org string, lifetime time.Duration) string {
	p.oldOrgPermit = p.oldOrgPermit || org != p.org
	p.org = org
	p.expires = time.Now().Add(lifetime + time.Second).Truncate(time.Second)
	p.info = fmt.Sprintf(`{"issued":%d}`, time.Now().UnixNano())
	return sign(jwt.MapClaims{
		"sub": p.user, "org": org, "app": "chat", "iat": time.Now().Unix(), "exp": p.expires.Unix(),
		"info":   json.RawMessage(p.info),
		"rights": []fields{{"pattern": "rooms.*", "send": true, "consume": true}},
	})
}

func (r *directRun) newParty(listener host.Listener) *party {
	r.serial++
	p := &party{user: fmt.Sprint(r.prefix, "-u", r.serial), node: r.IntN(len(r.site.nodes)), intact: true}
	org := pick(r.generator, "acme", "acme", "globex")
	if r.receiver != nil && r.byOrg {
		org = r.receiver.org
	}
	p.directPeer = connectDirectPeer(p.issue(org, time.Hour), r.address(p.node), listener)
	r.logf("%s of %s connects to node %d", p.user, org, p.node)
	r.joinRoom(p)
	return p
}

// addSender returns when the new sender has a direct connection to the receiver.
func (r *directRun) addSender() {
	p := r.newParty(nil)
	r.senders = append(r.senders, p)
	r.await("a direct path", timeouts.Long, func() bool { return r.deliver(p, false).Path == host.Direct })
	r.awaitPermit(p)
}

// setRules keeps orgs apart, or lets all message all. Only a restart can remove the rules altogether.
func (r *directRun) setRules(byOrg, restarting bool) {
	r.byOrg = byOrg
	settings := &r.site.settings.Auth
	switch {
	case byOrg:
		settings.Messaging = []destinations.MessagingRule{{To: destinations.Condition{"org": {"{org}"}}}}
	case restarting:
		settings.Messaging = nil
	case settings.Messaging != nil:
		settings.Messaging = []destinations.MessagingRule{{To: destinations.Condition{"app": {"chat"}}}}
	}
}

func (r *directRun) reload() {
	for _, node := range r.site.nodes {
		must(0, node.Reload())
	}
}

// admitted reports whether the node accepts the party's login.
func (r *directRun) admitted(p *party) bool {
	banned := slices.Contains(r.site.settings.Auth.RevokedUsers, p.user)
	return !banned && !p.loggedOut && time.Now().Before(p.expires)
}

// permitted reports whether the node would relay from the sender.
func (r *directRun) permitted(p *party) bool {
	return r.admitted(p) && (!r.byOrg || p.org == r.receiver.org)
}

func (r *directRun) await(what string, limit time.Duration, done func() bool) {
	deadline := time.Now().Add(limit)
	for {
		late := time.Now().After(deadline)
		if done() {
			return
		}
		if late {
			panic(fmt.Sprintf("waited %v for %s", limit, what))
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// deliver sends one message, and returns it as the receiver got it.
func (r *directRun) deliver(p *party, relayOnly bool) *host.Message {
	r.serial++
	text := fmt.Sprint("m", r.serial)
	draft := host.Draft{To: r.receiver.Address(), Value: text, RelayOnly: relayOnly, Deadline: timeouts.Long}
	if relayOnly {
		draft.Lane = "relay"
	}
	if _, err := p.Post(draft).Result(); err != nil {
		panic(fmt.Sprintf("a message of %s, who is permitted, failed: %v", p.user, err))
	}
	for {
		m := <-r.delivered
		if m.Text() != text {
			continue
		}
		if m.User != p.user {
			panic(fmt.Sprintf("a message of %s came from the user %q", p.user, m.User))
		}
		return m
	}
}

// awaitPermit returns when the receiver has the sender's permit. The node's answer to the receiver's question comes
// before its answer to a later request.
func (r *directRun) awaitPermit(p *party) {
	r.deliver(p, true)
	ctx, cancel := context.WithTimeout(context.Background(), timeouts.Long)
	defer cancel()
	r.serial++
	endpoint := must(r.receiver.Register(fmt.Sprint("comm://", r.receiver.Domain(), "/board/children/", r.serial), nil))
	must(0, endpoint.Ready(ctx))
	endpoint.Close()
	p.oldOrgPermit = false
}

func (r *directRun) check() {
	for _, p := range r.senders {
		permitted := r.permitted(p)
		// A node that has forgotten an absent sender has only the receiver's permit, which may be of an earlier token.
		unknownOrg := p.node == away && p.oldOrgPermit && r.byOrg && r.admitted(p)
		certain := !unknownOrg && !p.oldExpiryPermit
		p.intact = p.intact && permitted && certain
		switch {
		case p.intact:
			r.checkIntact(p)
		case !permitted && certain && r.receiver.node != away:
			r.checkRefused(p)
		}
	}
}

func (r *directRun) checkIntact(p *party) {
	r.move(p, false)
	r.deliver(p, false)
	if _, broken := r.receiver.broken.Load(p.URL()); broken {
		panic(fmt.Sprintf("the direct connection of %s ended, though it was always permitted", p.user))
	}
	if p.node == away || r.receiver.node == away {
		r.tally["delivered while away"]++
		return
	}
	r.tally["delivered"]++
	r.awaitPermit(p)
	for _, relayOnly := range []bool{true, false} {
		if m := r.deliver(p, relayOnly); string(m.Info) != p.info {
			panic(fmt.Sprintf("by %s, %s has the info %s, and not %s", m.Path, p.user, m.Info, p.info))
		}
	}
	r.await("the info of "+p.user+" in the room", timeouts.Long, func() bool {
		hasInfo := func(m host.Member) bool { return m.User == p.user && string(m.Info) == p.info }
		return hasInfo(p.room.Self()) && slices.ContainsFunc(r.receiver.room.Members(), hasInfo)
	})
}

func (r *directRun) checkRefused(p *party) {
	r.await("the direct connection of "+p.user+" to close", revocationTime, func() bool {
		return !r.receiver.hasDirect(p.directPeer)
	})
	r.tally["refused"]++
	r.move(p, true)
	draft := host.Draft{To: r.receiver.Address(), Value: "forbidden", Deadline: 20 * time.Millisecond}
	if _, err := p.Post(draft).Result(); err == nil {
		panic(fmt.Sprintf("a message of %s, who is refused, was delivered", p.user))
	}
}

// manage makes a call of the HTTP API about a user, and returns the answer.
func (r *directRun) manage(p *party, call string) (answer string) {
	rights := []fields{{"pattern": "$users.*", manage: true}}
	token := sign(jwt.MapClaims{"sub": "admin", "exp": time.Now().Add(time.Hour).Unix(), "rights": rights})
	url := fmt.Sprintf("http://%s/api/v1/users/%s/%s", r.address(r.IntN(len(r.site.nodes))), p.user, call)
	r.await("the call "+call, timeouts.Long, func() bool {
		request := must(http.NewRequest(http.MethodPost, url, nil))
		request.Header.Set("Authorization", "Bearer "+token)
		response := must(http.DefaultClient.Do(request))
		defer response.Body.Close()
		answer = string(must(io.ReadAll(response.Body)))
		return response.StatusCode == http.StatusOK
	})
	return answer
}
