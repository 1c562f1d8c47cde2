package accesstest

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

// The ways in which a message reaches a device, besides queue and topic.
const (
	inRoom  = "room"
	inLog   = "log"
	relayed = "relayed"
)

var (
	ways        = []string{topic, queue, inRoom, inLog, relayed}
	deviceUsers = []string{"ann", "bob"}
	// absences end within the grace periods, while subscriptions are parked, and after the node has forgotten the session.
	absences = []time.Duration{0, time.Second, 3 * time.Second, 10 * time.Second, 40 * time.Second, 100 * time.Second}
)

// catchUp covers a client's longest pause between two dials, and all its retries afterwards.
const catchUp = time.Minute

// One device, which keeps its key, follows a topic, a queue, a room and a log, and has a peer. It goes offline for
// moments or minutes. Meanwhile its user may lose permissions or be logged out, and it may return as another user.
func TestAbsences(t *testing.T) {
	tier.Integration(t)
	const usualSeeds = 24
	tally := map[string]int{}
	for seed := tier.FirstSeed(); seed < tier.FirstSeed()+tier.Seeds(usualSeeds); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newAbsenceRun(t, seed, tally).play() })
		})
	}
	t.Log(tally)
	for _, event := range slices.Concat(ways, []string{"other user", "logout", "new run", "withdrawn", "kept"}) {
		if tally[event] == 0 && !tier.Narrowed(usualSeeds) {
			t.Errorf("no seed had the event %q", event)
		}
	}
}

// A notice is a message, with what the model knew when it was sent.
type notice struct {
	way      string
	meantFor string // the device's user, if that user was entitled to it
	retained bool
}

// An absenceRun plays one seed.
type absenceRun struct {
	*generator
	t        *testing.T
	tally    map[string]int
	trace    []string
	node     *bubble.Node
	settings *destinations.Config
	backend  *host.Runtime
	room     *host.Room
	log      *host.RoomLog
	device   *kiosk

	allowed   map[string]map[string]bool // by user and way
	loggedOut bool                       // the device's user, since the device went offline
	sent      map[string]notice
	received  map[string]bool
}

func newAbsenceRun(t *testing.T, seed int, tally map[string]int) *absenceRun {
	r := &absenceRun{
		generator: &generator{Rand: rand.New(rand.NewPCG(uint64(seed), 1))}, t: t, tally: tally,
		settings: &destinations.Config{Auth: destinations.Auth{JWT: &destinations.JWT{Secret: secret}}},
		allowed:  map[string]map[string]bool{}, sent: map[string]notice{}, received: map[string]bool{},
	}
	r.node = bubble.Start(t, server.Config{Settings: r.settings, API: true})
	for _, user := range deviceUsers {
		r.drawRights(user)
	}
	r.backend = r.node.Connect(host.Options{Token: tokenOf("backend")})
	r.room = must(r.backend.Join(t.Context(), "r", host.JoinOptions{}))
	go func() {
		for range r.room.Events(t.Context()) {
		}
	}()
	r.log = must(r.room.OpenLog(t.Context(), host.RoomLogOptions{}))
	r.device = &kiosk{node: r.node, router: r.node.StartRouter(), key: must(identity.New()), user: deviceUsers[0]}
	r.device.pattern = pick(r.generator, "", ".#")
	r.device.selector = pick(r.generator, "", "wanted = true")
	r.device.start()
	return r
}

// tokenOf returns a token whose user has the permissions of the configuration.
func tokenOf(user string) string {
	claims := jwt.MapClaims{"sub": user, "iat": time.Now().Unix(), "exp": time.Now().Add(24 * time.Hour).Unix()}
	return must(jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret)))
}

func (r *absenceRun) logf(format string, args ...any) {
	r.trace = append(r.trace, fmt.Sprintf(format, args...))
}

func (r *absenceRun) fail(format string, args ...any) {
	r.t.Fatalf("%s, after these steps:\n%s", fmt.Sprintf(format, args...), strings.Join(r.trace, "\n"))
}

func (r *absenceRun) play() {
	for range 6 {
		r.checkService()
		if r.chance(30) {
			r.withdraw()
		} else {
			r.absence()
		}
	}
	r.checkService()
}

// drawRights gives a user new permissions, by a reload.
func (r *absenceRun) drawRights(user string) {
	mayJoin := r.chance(70)
	r.allowed[user] = map[string]bool{
		topic: r.chance(80), queue: r.chance(60), inRoom: mayJoin, inLog: mayJoin, relayed: true,
	}
	r.logf("%s may use %v", user, r.allowed[user])
	all := destinations.Right{Send: true, Consume: true, CreateAddress: true, Manage: true}
	on := func(pattern string) destinations.Right {
		all.Pattern = pattern
		return all
	}
	r.settings.Users = []destinations.User{{Name: "backend", Rights: []destinations.Right{on("#"), on("$users.*")}}}
	for _, name := range deviceUsers {
		configured := destinations.User{Name: name}
		for way, pattern := range map[string]string{topic: "news.#", queue: "jobs", inRoom: "rooms.r"} {
			if r.allowed[name][way] {
				configured.Rights = append(configured.Rights, on(pattern))
			}
		}
		r.settings.Users = append(r.settings.Users, configured)
	}
	must(0, r.node.Reload())
	synctest.Wait()
}

// sendAll sends a message in each way, and returns their IDs.
func (r *absenceRun) sendAll() map[string]string {
	ctx, user, ids := r.t.Context(), r.device.user, map[string]string{}
	for _, way := range ways {
		id := fmt.Sprint(way, len(r.sent))
		ids[way] = id
		n := notice{way: way, retained: way == topic && r.chance(20)}
		if r.allowed[user][way] && (!r.loggedOut || way == relayed) { // a sender keeps its message during a logout
			n.meantFor = user
		}
		r.sent[id] = n
	}
	r.logf("the backend sends %v", ids)
	must(0, r.log.Append(ctx, ids[inLog]))
	properties := host.Properties{Values: map[string]any{"wanted": true}, Retain: r.sent[ids[topic]].retained}
	must(0, r.backend.Topic("news").Publish(ctx, ids[topic], properties))
	must(0, r.backend.Queue("jobs").Send(ctx, ids[queue]))
	must(0, r.room.Broadcast(ctx, ids[inRoom]))
	r.backend.Post(host.Draft{To: "hyperty://localhost/" + user, Value: ids[relayed]})
	return ids
}

// wait lets time pass, and judges what the device has received.
func (r *absenceRun) wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
	user := r.device.user
	for _, id := range r.device.takeReceived() {
		n := r.sent[id]
		stored := n.way == queue || n.way == inLog || n.retained // for whoever may read it now
		if n.meantFor != user && !(stored && r.allowed[user][n.way]) {
			r.fail("%s received %s, which was meant for %q", user, id, n.meantFor)
		}
		r.received[id] = true
		r.tally[n.way]++
	}
}

// checkService has the device subscribe anew, and checks that it gets all that its user may have.
func (r *absenceRun) checkService() {
	r.device.subscribe(r.t.Context())
	r.wait(time.Second)
	ids := r.sendAll()
	r.wait(time.Second)
	for way, id := range ids {
		if r.allowed[r.device.user][way] && !r.received[id] {
			r.fail("%s did not receive %s", r.device.user, id)
		}
	}
}

// withdraw changes the permissions of a connected user. The node's periodic reviews have no time to run before the next
// entry of the log.
func (r *absenceRun) withdraw() {
	user := r.device.user
	couldRead := r.allowed[user][inLog]
	r.drawRights(user)
	if couldRead && !r.allowed[user][inLog] {
		r.tally["withdrawn"]++
	}
	id := fmt.Sprint(inLog, len(r.sent))
	r.sent[id] = notice{way: inLog}
	r.logf("the backend appends %s", id)
	must(0, r.log.Append(r.t.Context(), id))
	r.wait(2 * time.Second)
	r.sendAll()
	r.wait(catchUp)
}

func (r *absenceRun) absence() {
	d := r.device
	away, silent := pick(r.generator, absences...), r.chance(40)
	r.logf("the device goes offline for %v (silently: %t)", away, silent)
	d.goOffline(silent)
	r.wait(0)
	missed := r.sendAll()
	r.wait(away)
	undisturbed := r.allowed[d.user][topic]
	switch n := r.IntN(100); {
	case n < 35:
		r.logOut()
		undisturbed = false
	case n < 50:
		r.drawRights(d.user)
		r.wait(2 * time.Second)
		undisturbed = false
	}
	r.sendAll()
	r.wait(time.Second / 10)

	user, newRun := d.user, r.chance(25)
	if r.chance(50) {
		user = pick(r.generator, slices.DeleteFunc(slices.Clone(deviceUsers), func(u string) bool { return u == d.user })...)
		newRun = true // a runtime takes no token of another user
		r.tally["other user"]++
	}
	undisturbed = undisturbed && user == d.user && !newRun
	r.logf("the device returns as %s (in a new run: %t)", user, newRun)
	r.loggedOut = false
	d.comeBack(user, newRun)
	if newRun {
		r.tally["new run"]++
	}
	r.wait(catchUp)
	if undisturbed {
		r.tally["kept"]++
		if !r.received[missed[topic]] {
			r.fail("%s has lost %s", user, missed[topic])
		}
	}
}

func (r *absenceRun) logOut() {
	r.logf("%s is logged out", r.device.user)
	request := must(http.NewRequest("POST", r.node.HTTP()+"/api/v1/users/"+r.device.user+"/logout", nil))
	request.Header.Set("Authorization", "Bearer "+tokenOf("backend"))
	response := must(r.node.Client.Do(request))
	response.Body.Close()
	if response.StatusCode != http.StatusOK {
		r.fail("the logout got %s", response.Status)
	}
	r.loggedOut = true
	r.tally["logout"]++
	r.wait(2 * time.Second) // a new token must be from a later second
}
