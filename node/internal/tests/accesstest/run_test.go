package accesstest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/destinations"
)

const stepsPerSeed = 30

var routings = map[string]string{queue: "anycast", topic: "multicast"}

type user struct {
	name       string
	rights     rights
	native     *nativeClient // for sends and administration, with the current rights; may be nil
	configured bool          // its rights are in the configuration, so a change reaches its connections
	granted    bool          // if so, in auth.grants and not in users
}

// A consumer is a connection that reads a pool.
type consumer struct {
	testclient.Client
	number    int
	protocol  string
	user      *user
	pool      *pool // nil if it must receive nothing
	group     string
	withdrawn bool // it has lost its permission, and the node is ending it
	decoy     bool // it named an ordinary destination as a temporary one
}

type receipt struct {
	by   *consumer
	body string
}

// A run plays one seed.
type run struct {
	*generator
	world
	site  *site
	tally map[string]int
	trace []string

	users       []*user
	root        *user
	consumers   []*consumer
	durables    []*durable
	temporaries []target
	wills       []*pendingWill
	receipts    chan receipt
	serial      int
}

func newRun(s *site, seed int, tally map[string]int) *run {
	return &run{
		generator: &generator{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), prefix: fmt.Sprint("s", seed)},
		world:     world{queues: map[string]*pool{}, retained: map[string]letter{}},
		site:      s, tally: tally, receipts: make(chan receipt, 10_000),
	}
}

func (r *run) logf(format string, args ...any) {
	r.trace = append(r.trace, fmt.Sprintf(format, args...))
}

func (r *run) play() (err error) {
	defer func() {
		if failure := recover(); failure != nil {
			err = fmt.Errorf("%v\nafter these steps:\n%s", failure, strings.Join(r.trace, "\n"))
		}
	}()
	r.root = &user{name: r.prefix + "-root", rights: allRights}
	for i, name := range []string{"ann", "bob", "eve"} {
		r.users = append(r.users, &user{name: r.prefix + "-" + name, configured: i == 0, granted: r.chance(50)})
		r.changeRights(r.users[i])
	}
	r.open(deadLetters)
	for step := range stepsPerSeed {
		if r.site.restarts && step == stepsPerSeed/2 {
			r.restart()
		}
		r.step()
		r.settle()
	}
	r.finish()
	return nil
}

func (r *run) next() int {
	r.serial++
	return r.serial
}

func (r *run) write(all rights) (written []destinations.Right) {
	for _, x := range all {
		has := func(use string) bool { return slices.Contains(x.uses, use) }
		written = append(written, destinations.Right{
			Pattern: r.dotted(x.pattern), Type: routings[x.kind], Observe: has(observe), Append: has(appendOnly),
			Send: has(send), Consume: has(consume), Browse: has(browse), Manage: has(manage), CreateAddress: has(create),
		})
	}
	return written
}

// login has a token with the user's current rights. What the client receives is put down to c.
func (r *run) login(u *user, c *consumer) testclient.Login {
	id := fmt.Sprint(r.prefix, "-", r.next())
	claims := jwt.MapClaims{"sub": u.name, "exp": time.Now().Add(time.Hour).Unix(), "jti": id, "team": u.name}
	claims["iat"] = time.Now().Unix()
	if !u.configured {
		granted := []fields{}
		for _, x := range r.write(u.rights) {
			f := fields{"pattern": x.Pattern, send: x.Send, consume: x.Consume, browse: x.Browse, manage: x.Manage}
			f[appendOnly] = x.Append
			if f[create], f[observe] = x.CreateAddress, x.Observe; x.Type != "" {
				f["type"] = x.Type
			}
			granted = append(granted, f)
		}
		claims["rights"] = granted
	}
	if c == nil {
		c = &consumer{user: u}
	}
	return testclient.Login{
		Node: r.site.nodes[r.serial%len(r.site.nodes)], ID: id,
		Token:   must(jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))),
		Receive: func(d *testclient.Delivery) { r.receipts <- receipt{c, d.Body} },
	}
}

// native reuses a connection, because that of this protocol costs the most.
func (r *run) native(u *user) *nativeClient {
	if u.native == nil {
		u.native = testclient.ConnectNative(r.login(u, nil))
	}
	return u.native
}

func (r *run) logOut(users ...*user) {
	for _, u := range users {
		if u.native != nil {
			u.native.Close()
			u.native = nil
		}
	}
}

// expect compares the node's answer with the model's verdict, and reports whether the node accepted.
func (r *run) expect(want verdict, err error) bool {
	right := want == either || (err == nil) == (want == accepted)
	if want == forbidden || want == missing {
		right = right && strings.Contains(err.Error(), string(want))
	}
	if !right {
		panic(fmt.Sprintf("the last step must be %s, but the node's error was: %v", want, err))
	}
	r.tally[string(want)]++
	return err == nil
}

const decoyBody = "decoy"

// take checks that a consumer was meant to get a message, and got it once.
func (r *run) take(got receipt) {
	c := got.by
	if c.decoy && got.body == decoyBody {
		return
	}
	if p := c.pool; p != nil {
		if i := slices.IndexFunc(p.pending, func(l letter) bool { return l.id == got.body }); i >= 0 {
			p.pending = slices.Delete(p.pending, i, i+1)
			r.tally["delivered"]++
			return
		}
	}
	panic(fmt.Sprintf("consumer %d of %s received %q, which it must not", c.number, c.user.name, got.body))
}

// settle waits until the consumers have all that the model says.
func (r *run) settle() {
	for late := time.After(timeouts.Long); ; {
		i := slices.IndexFunc(r.consumers, func(c *consumer) bool { return c.pool != nil && len(c.pool.pending) > 0 })
		if i < 0 && len(r.receipts) == 0 {
			return
		}
		select {
		case got := <-r.receipts:
			r.take(got)
		case <-late:
			panic(fmt.Sprintf("consumer %d did not receive %v", r.consumers[i].number, r.consumers[i].pool.pending))
		}
	}
}

func (r *run) attach(c *consumer, p *pool) {
	if c.pool = p; p != nil {
		p.consumers++
	}
	r.consumers = append(r.consumers, c)
}

// disconnect first lets anything arrive that was wrongly sent to the consumer.
func (r *run) disconnect(c *consumer) {
	r.logf("consumer %d disconnects", c.number)
	c.Flush()
	r.settle()
	c.Close()
	if c.pool != nil {
		c.pool.consumers--
	}
	r.consumers = slices.DeleteFunc(r.consumers, func(other *consumer) bool { return other == c })
}

func (r *run) disconnectAll() {
	for len(r.consumers) > 0 {
		r.disconnect(r.consumers[0])
	}
	r.temporaries = nil
}

func (r *run) restart() {
	r.disconnectAll()
	r.logOut(append(r.users, r.root)...)
	r.logf("the node restarts")
	r.site.stop()
	r.site.start()
}

// finish checks what is left in the queues and durable subscriptions, and removes what later seeds could meet.
func (r *run) finish() {
	for len(r.wills) > 0 {
		r.publishWill(r.wills[0])
		r.settle()
	}
	r.disconnectAll()
	for _, d := range r.durables {
		if d.pool != nil { // with all rights, to see everything that it collected
			d.user.rights = allRights
			r.resume(d)
			r.settle()
		}
	}
	r.disconnectAll()
	for _, p := range r.queues {
		if p != nil && !p.from.temporary {
			r.compare(p, must(r.native(r.root).Ask(fields{"do": "peek", "at": r.spell("native", p.from, false)}, "")))
		}
	}
	must(r.native(r.root).Ask(fields{"do": "purge", "at": "dead"}, ""))
	for _, l := range r.retained {
		must(0, r.native(r.root).Send(sending("/topic/"+r.dotted(l.to.name), "", true)))
	}
	r.logOut(append(r.users, r.root)...)
	r.settle()
}

// compare checks that a queue holds what the model says, in any order.
func (r *run) compare(p *pool, shown answer) {
	var got, want []string
	for _, m := range shown.Messages {
		got = append(got, string(m.Body))
	}
	for _, l := range p.pending {
		want = append(want, l.id)
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		panic(fmt.Sprintf("%v holds %v, and should hold %v", p.from, got, want))
	}
}
