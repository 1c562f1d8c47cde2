package apitest

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/control"
)

const featureSteps = 8

// fragile begins the name of a stream whose source and destination may throw, in JavaScript.
const fragile = "fragile-"

// participant is one run of a program that uses the features.
type participant struct {
	*testbed.Runtime
	name       string
	router     *testbed.Router
	membership string   // its ID in the room; empty while it is in none
	providing  bool     // its Yjs provider is meant to be connected
	closed     bool     // close was called
	stayed     bool     // it ran until the end
	disturbed  bool     // a token request, a download of hyroute.wasm or a connection has failed
	badStart   bool     // token requests or downloads of hyroute.wasm are scripted to fail
	begun      []string // commands that were not awaited
}

// item is something that a participant handed over: a room message, a stream or an edit.
type item struct {
	control.Call
	sender     *participant
	membership string       // of a room message's sender
	receiver   *participant // of a stream
	restarts   int          // of the node, until then
	unattended bool         // the first participant had not yet returned after the last of them
}

// featureScenario performs the random steps of one seed. Its first participant never leaves or closes, so whatever the
// others hand over must reach it.
type featureScenario struct {
	t        reporter
	random   *rand.Rand
	name     string // of the room and the document
	system   system
	process  *testbed.Node // if this seed has its own
	runNode  func(testing.TB) *testbed.Node
	restarts int
	reported int  // how many events the first participant's provider had emitted before the last restart
	throws   int  // see control.Options.ThrowSeed
	calm     bool // the faults have stopped
	all      []*participant
	items    []*item
	log      []string
}

func playFeatures(t reporter, sys system, runNode func(testing.TB) *testbed.Node, seed int) {
	s := &featureScenario{t: t, system: sys, runNode: runNode, name: testbed.Unique("room")}
	defer s.dump()
	// Each step has its own numbers, so that leaving out others changes it little.
	reseed := func(step int) { s.random = rand.New(rand.NewPCG(uint64(seed), uint64(step))) }
	reseed(0)
	if seed%2 == 1 {
		s.throws = seed
	}
	steps := []func(){s.chat, s.chat, s.edit, s.edit, s.stream, s.leave, s.disconnect, s.replace, s.replace, s.pause}
	if !s.oneIn(3) {
		steps = append(steps, s.cut, s.cut)
	}
	if s.oneIn(6) {
		s.process = runNode(t)
		s.system.node = s.process.URL()
		steps = append(steps, s.restartNode)
	}
	first := s.start(sys.drivers[1], false)
	s.join(first)
	s.awaitProvider(first)
	for range 2 {
		s.start(pick(s.random, sys.drivers[:]...), s.oneIn(4))
	}
	for step := 1; step <= featureSteps; step++ {
		if *onlySteps == "" || slices.Contains(strings.Split(*onlySteps, ","), strconv.Itoa(step)) {
			reseed(step)
			s.note("step %d", step)
			pick(s.random, steps...)()
		}
	}
	s.note("the faults stop")
	s.calm = true
	s.recover()
	for _, p := range s.running() {
		p.stayed = true
		s.close(p)
	}
	s.judge()
}

func (s *featureScenario) oneIn(n int) bool { return s.random.IntN(n) == 0 }

func (s *featureScenario) note(format string, args ...any) {
	s.log = append(s.log, fmt.Sprintf(format, args...))
}

// dump prints the steps of a failed seed, and the events too when it runs alone.
func (s *featureScenario) dump() {
	if !s.t.Failed() && !runsOneSeed() {
		return
	}
	for _, p := range s.all {
		for _, e := range p.Events() {
			if runsOneSeed() || e.Kind == control.Warning || e.Error != "" {
				e.Runtime = p.name
				s.note("%s", encode(e))
			}
		}
	}
	fmt.Fprintln(s.t.Output(), strings.Join(s.log, "\n"))
}

func (s *featureScenario) running() []*participant {
	return slices.DeleteFunc(slices.Clone(s.all), func(p *participant) bool { return p.closed })
}

func (p *participant) hasYjs() bool { return p.Driver.Language == "js" }

// begin starts a command whose end only the judge waits for.
func (p *participant) begin(command control.Command) { p.begun = append(p.begun, p.Begin(command)) }

// start connects a new participant. In JavaScript it may bring a document along.
func (s *featureScenario) start(driver *testbed.Driver, badStart bool) *participant {
	p := &participant{Runtime: driver.NewRuntime(s.t), name: fmt.Sprintf("%s-%c", s.name, 'a'+len(s.all))}
	p.router, p.badStart, p.disturbed = testbed.StartRouter(s.t, s.system.node), badStart, badStart
	s.all = append(s.all, p)
	options := control.Options{URL: p.router.URL, Key: p.name, Token: tokenFor(p.name), DirectLimit: pick(s.random, 0, 16)}
	options.Name = pick(s.random, "", p.name)
	options.ThrowSeed = s.throws * len(s.all)
	if *traceDir != "" {
		options.Trace = filepath.Join(*traceDir, p.name)
	}
	if badStart && p.hasYjs() && s.oneIn(2) {
		options.FailedDownloads = 1 + s.random.IntN(2)
	} else if badStart {
		options.FailedTokens = 1 + s.random.IntN(2)
	}
	s.note("start %s in %s: name %q, directLimit %d, %d failed tokens, %d failed downloads",
		p.name, driver.Language, options.Name, options.DirectLimit, options.FailedTokens, options.FailedDownloads)
	p.Address = s.persist(p, control.Command{Op: "connect", Options: options}).To
	p.Do("accept", "")
	if p.hasYjs() {
		if len(s.all) > 1 && s.oneIn(2) {
			s.addEdit(p, s.editSize())
		}
		s.provide(p, false)
	}
	return p
}

// persist runs a command, and repeats it while a scripted failure or a slow transfer can explain its error.
func (s *featureScenario) persist(p *participant, command control.Command) control.Event {
	for end := time.Now().Add(testbed.Timeout); ; time.Sleep(100 * time.Millisecond) {
		before := s.traffic()
		done := s.expect(hung, p, control.Done, p.Begin(command))
		if done.Error == "" {
			return done
		}
		scripted := p.badStart && strings.Contains(done.Error, "scripted failure") && time.Now().Before(end)
		if !scripted && (done.Code != "expired" || s.traffic()-before < bulk) {
			s.t.fault(gaveUp, "%s of %s failed: %s", command.Op, p.name, done.Error)
		}
		command.Options.FailedTokens = 0
	}
}

func (s *featureScenario) join(p *participant) {
	if p.membership == "" {
		s.note("%s joins", p.name)
		p.membership = s.persist(p, control.Command{Op: "join", Name: s.name}).To
	}
}

func (s *featureScenario) provide(p *participant, anew bool) {
	command := control.Command{Op: "provide", Name: s.name}
	if anew {
		command.Count = 1
	}
	s.note("%s connects its provider; a new one: %t", p.name, anew)
	s.persist(p, command)
	p.providing = true
}

func (s *featureScenario) close(p *participant) {
	s.note("%s closes", p.name)
	p.begin(control.Command{Op: "close"})
	p.closed = true
}

func (s *featureScenario) add(p *participant, kind, to string, size int) *item {
	id := fmt.Sprint(kind, len(s.items))
	if kind == "stream" && s.throws > 0 && !s.calm {
		id = fragile + id
	}
	call := control.Call{ID: id, Kind: kind, To: to, Body: id + ".", Repeat: size / (len(id) + 1)}
	it := &item{Call: call, sender: p, membership: p.membership, restarts: s.restarts}
	it.unattended = s.restarts > 0 && !s.firstHasReturned()
	s.items = append(s.items, it)
	s.note("  %s: %d bytes from %s to %q", id, it.size(), p.name, to)
	return it
}

func (it *item) size() int { return it.Repeat * len(it.Body) }

func (s *featureScenario) addMessage(p *participant, to string, size int) *item {
	it := s.add(p, "room", to, size)
	p.Post(it.Call)
	return it
}

func (s *featureScenario) addStream(from, to *participant, size int) *item {
	it := s.add(from, "stream", to.Address, size)
	it.receiver = to
	from.Post(it.Call)
	return it
}

func (s *featureScenario) addEdit(p *participant, size int) {
	it := s.add(p, "edit", "", size)
	s.persist(p, control.Command{Op: "edit", Name: it.ID, Count: it.size()})
}

// A large edit is beyond the 1 MiB that a room takes without waiting.
func (s *featureScenario) editSize() int {
	if s.oneIn(20) {
		return 1_400_000
	}
	return pick(s.random, 20, 20, 2000)
}

func (s *featureScenario) chat() { s.chatFrom(pick(s.random, s.running()...)) }

func (s *featureScenario) chatFrom(p *participant) {
	s.join(p)
	size := 20
	if s.oneIn(20) {
		size = 300_000
	}
	for range 1 + s.random.IntN(5) {
		to := ""
		if other := pick(s.random, s.running()...); other != p && s.oneIn(3) {
			to = other.membership
		}
		s.addMessage(p, to, size)
	}
}

func (s *featureScenario) edit() {
	if p := pick(s.random, s.running()...); p.hasYjs() {
		s.addEdit(p, s.editSize())
	}
}

func (s *featureScenario) stream() {
	s.addStream(pick(s.random, s.running()...), pick(s.random, s.running()...), pick(s.random, 0, 20, 20, 70_000, 300_000))
}

// leave has a participant leave the room right after it has sent.
func (s *featureScenario) leave() {
	p := pick(s.random, s.running()[1:]...)
	s.chatFrom(p)
	s.note("%s leaves", p.name)
	p.begin(control.Command{Op: "leave"})
	p.membership = ""
}

// disconnect stops a provider right after an edit, connects a stopped one, or replaces it.
func (s *featureScenario) disconnect() {
	p := pick(s.random, s.running()[1:]...)
	if !p.hasYjs() {
		return
	}
	if !p.providing || s.oneIn(4) {
		s.provide(p, p.providing || s.oneIn(2))
		return
	}
	s.addEdit(p, s.editSize())
	s.note("%s disconnects its provider", p.name)
	p.begin(control.Command{Op: "disconnect"})
	p.providing = false
}

// replace closes a participant, often with work under way, and starts another.
func (s *featureScenario) replace() {
	p := pick(s.random, s.running()[1:]...)
	if s.oneIn(2) {
		s.chatFrom(p)
	}
	if p.providing && s.oneIn(2) {
		s.note("%s waits until it is synced", p.name)
		s.awaitProvider(p)
	}
	if p.providing && s.oneIn(2) {
		s.addEdit(p, s.editSize())
	}
	if p.providing && s.oneIn(2) {
		s.note("%s disconnects its provider", p.name)
		p.begin(control.Command{Op: "disconnect"})
		if s.oneIn(2) {
			s.awaitCommands(p)
		}
	}
	s.close(p)
	s.start(pick(s.random, s.system.drivers[:]...), s.oneIn(3))
}

// pause lets the work get further before the next step.
func (s *featureScenario) pause() { time.Sleep(time.Duration(s.random.IntN(100)) * time.Millisecond) }

// cut breaks a connection during one of the next steps. The token function may then fail.
func (s *featureScenario) cut() {
	p := pick(s.random, s.running()...)
	failures, delay := pick(s.random, 0, 1, 2), time.Duration(s.random.IntN(30))*time.Millisecond
	s.note("cut off %s in %s, with %d failed tokens", p.name, delay, failures)
	p.disturbed, p.badStart = true, p.badStart || failures > 0
	s.persist(p, control.Command{Op: "fail-tokens", Count: failures})
	if delay < 10*time.Millisecond {
		p.router.Cut()
	} else {
		time.AfterFunc(delay, p.router.Cut)
	}
}

func (s *featureScenario) restartNode() {
	s.note("kill and restart the node")
	s.reported = len(s.all[0].Events(control.Provider))
	s.process.Kill()
	s.restarts++
	s.process = s.runNode(s.t)
	s.system.node = s.process.URL()
	for _, p := range s.all {
		p.router.PointAt(s.system.node)
		p.disturbed = true
	}
}

// firstHasReturned reports whether the first participant's provider has noticed the last restart, and is connected
// again.
func (s *featureScenario) firstHasReturned() bool {
	events := s.all[0].Events(control.Provider)[s.reported:]
	noticed := slices.ContainsFunc(events, func(e control.Event) bool { return e.Outcome != "connected" })
	return noticed && events[len(events)-1].Outcome == "connected"
}
