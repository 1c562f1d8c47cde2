package conservationtest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

const stepsPerLife = 12

var colours = []string{"red", "green", "blue"}

// A run plays one seed. Its names start with prefix, so that many runs can share a node.
type run struct {
	*rand.Rand
	model
	stored
	closed  closedLog
	seed    int
	prefix  string
	topics  []string
	node    *node
	hook    *hook    // nil unless the seed has a webhook
	tenants *tenants // nil unless it has a group that gets stuck
	key     *identity.Key
	native  *testclient.NativeClient // of this life of the node
	serial  int
	trace   []string
	skip    map[int]bool // steps that shrinking has taken out
	err     error
}

func newRun(n *node, seed int, skip map[int]bool) *run {
	r := &run{seed: seed, prefix: fmt.Sprint("s", seed), node: n, key: must(identity.New()), skip: skip}
	r.Rand, r.tally = rand.New(rand.NewPCG(uint64(seed), 0)), map[string]int{}
	r.dead = &pool{name: r.prefix + ".dead", limit: pick(r, 0, 0, 2, 6), attempts: -1}
	for i := range 2 {
		r.queues = append(r.queues, r.newPool(fmt.Sprint(r.prefix, ".q", i)))
		template := r.newPool("")
		// A subscription that drops also does so at the memory budget, which the model cannot predict.
		template.topic, template.refuses = fmt.Sprint(r.prefix, ".t", i), r.chance(40) || !n.roomy
		r.topics = append(r.topics, template.topic)
		for k := range 1 + r.IntN(2) {
			p := *template
			p.name = fmt.Sprint(r.prefix, "-sub", 2*i+k)
			p.protocol, p.colour = pick(r, testclient.Protocols...), pick(r, "", "", "red")
			r.subscriptions = append(r.subscriptions, &p)
		}
	}
	return r
}

func (r *run) newPool(name string) *pool {
	return &pool{name: name, limit: pick(r, 0, 0, 0, 4, 15), attempts: pick(r, -1, -1, 2, 6)}
}

// settings returns the run's entries for addressSettings.
func (r *run) settings() (yaml string) {
	for _, p := range r.pools() {
		entry := fmt.Sprintf("match: %s, maxMessages: %d, maxDeliveryAttempts: %d, deadLetter: 'queue:///%s'",
			cmp.Or(p.topic, p.name), p.limit, p.attempts, r.dead)
		if p.topic != "" && !p.refuses && p.limit > 0 {
			entry += ", whenFull: drop"
		}
		if !strings.Contains(yaml, entry) {
			yaml += "  - {" + entry + ", redeliveryDelay: 0s}\n"
		}
	}
	return yaml
}

// logins returns the configuration for a small disk: the users, and the queues, which a full disk could not create.
func logins(runs []*run) string {
	var users, queues []string
	for _, r := range runs {
		users = append(users, fmt.Sprintf("{name: %s-shop, storage: %d}", r.prefix, shopQuota))
		for _, p := range append(r.queues, r.dead) {
			queues = append(queues, "'queue:///"+p.name+"'")
		}
	}
	return fmt.Sprintf("auth: {jwt: {secret: %s}}\nusers: [%s]\naddresses: ['%s', %s]\n",
		secret, strings.Join(users, ", "), fillQueue, strings.Join(queues, ", "))
}

func must[T any](value T, err error) T { return testclient.Must(value, err) }

func pick[T any](r *run, choices ...T) T { return choices[r.IntN(len(choices))] }

func (r *run) chance(percent int) bool { return r.IntN(100) < percent }

func (r *run) next() int {
	r.serial++
	return r.serial
}

func (r *run) logf(format string, args ...any) {
	r.trace = append(r.trace, fmt.Sprintf(format, args...))
}

// try runs a part of the seed, unless an earlier one has failed.
func (r *run) try(part func()) {
	defer func() {
		if failure := recover(); failure != nil {
			r.err = fmt.Errorf("%v\nafter these steps:\n%s", failure, strings.Join(r.trace, "\n"))
		}
	}()
	if r.err == nil {
		part()
	}
}

// live plays the steps between two restarts of the node.
func (r *run) live(life int) {
	r.logf("the node starts with limits.memory %s", r.node.memory)
	r.native = testclient.ConnectNative(r.login(testclient.Login{Key: r.key}))
	if life == 0 {
		for _, p := range r.subscriptions {
			r.attach(p, false)
			r.detach(p)
		}
	}
	r.startTenants()
	r.audit()
	if life == 0 && r.node.roomy && r.node.disk == 0 && r.seed%seedsPerNode == 1 {
		r.flood()
	}
	steps := stepsPerLife
	if r.node.disk > 0 { // filling it takes time too
		steps /= 2
	}
	for step := life * stepsPerLife; step < life*stepsPerLife+steps; step++ {
		if !r.skip[step] {
			r.Rand = rand.New(rand.NewPCG(uint64(r.seed), uint64(1+step))) // so that steps can be left out
			if r.node.disk > 0 && r.chance(55) {
				r.storeOther(life)
			} else {
				r.step()
			}
			r.hookStep(step)
			r.tenantsStep(step)
			r.audit()
		}
	}
}

// abandon drops the connections to a node that has stopped.
func (r *run) abandon() {
	r.dropDevices()
	r.abandonTenants()
	for _, p := range r.pools() {
		if s := p.session; s != nil {
			for _, c := range s.consumers {
				c.Drop()
			}
			s.end()
		}
	}
	if r.native != nil {
		r.native.Drop()
		r.native = nil
	}
}

// census returns how many messages and consumers each pool has. The node answers once it has stored all that went
// before, so a crash cannot undo what the model knows.
func (r *run) census() (messages, consumers map[*pool]int) {
	messages, consumers = map[*pool]int{}, map[*pool]int{}
	for _, state := range must(r.native.Ask(testclient.Fields{"do": "list", "at": r.prefix + ".#"}, "")).List {
		for _, p := range r.pools() {
			if state.At == "queue:///"+p.name || state.Subscription == p.name {
				messages[p], consumers[p] = state.Waiting+state.Held, state.Consumers
			}
		}
	}
	return messages, consumers
}

// await repeats a check until it finds no problem, because some of the node's work has no confirmation.
func await(check func() (problem string)) {
	for start := time.Now(); ; time.Sleep(time.Millisecond + time.Since(start)/8) {
		if problem := check(); problem == "" {
			return
		} else if time.Since(start) > *patience {
			panic(problem)
		}
	}
}

// audit checks the rule of conservation by the numbers.
func (r *run) audit() {
	await(func() string {
		counts, _ := r.census()
		problem := r.disagreement(counts)
		if problem == "" {
			r.learn(counts)
		}
		return problem
	})
}

// finish checks the rule message by message: it consumes everything, so that only what is not yet due may be left.
func (r *run) finish() {
	r.logf("all is consumed")
	r.checkStored()
	for _, p := range r.pools() {
		if p.session != nil {
			r.detach(p)
		}
	}
	for _, p := range r.pools() {
		r.attach(p, false)
	}
	for done := false; !done; {
		await(func() string {
			if r.acceptAll() > 0 { // dead letters that waited for room may follow, so the patience starts anew
				return ""
			}
			problem := r.remainder()
			done = problem == ""
			return problem
		})
	}
	for _, p := range r.pools() {
		r.tally["waiting"] += p.count(func(e *entry) bool { return !e.optional })
		r.detach(p)
	}
}

func (r *run) acceptAll() (count int) {
	for _, p := range r.pools() {
		for s := p.session; s.owed() > 0 || len(s.receipts) > 0; count++ {
			e, got := r.receive(s)
			p.remove(e)
			got.Settle(testclient.Accept, "")
		}
	}
	r.tally["acknowledged"] += count
	return count
}

func (r *run) remainder() string {
	counts, _ := r.census()
	for _, p := range r.pools() {
		if i := slices.IndexFunc(p.entries, func(e *entry) bool { return e.due() && !e.optional }); i >= 0 {
			return fmt.Sprintf("LOST: %s of %s came neither from there nor as a dead letter", p.entries[i].id, p)
		}
		if delayed := p.count(func(e *entry) bool { return !e.due() }); counts[p] > delayed {
			return fmt.Sprintf("%s holds %d messages that it does not deliver", p, counts[p]-delayed)
		}
	}
	return r.disagreement(counts)
}
