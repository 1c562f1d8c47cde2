package apitest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/control"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

const (
	defaultCrowdSeeds = 12
	fewestCallers     = 8
	mostCallers       = 24
	mostWithWebRTC    = 3 // each handshake costs as much as many calls
)

// TestCrowds has many callers on one listener. The backend and each caller may or may not know WebRTC.
func TestCrowds(t *testing.T) {
	s := startSystem(t)
	// All JavaScript runtimes share one event loop, and a crowd has about four times as many as another program.
	found := runSeeds(t, tier.Seeds(defaultCrowdSeeds), *workers/4, func(t reporter, seed int) { playCrowd(t, s, seed) })
	s.checkLeaks(t, found)
	found.summarize(t)
}

// crowd performs the random steps of one seed on a backend and its callers.
type crowd struct {
	scenario
	sys     system
	backend *endpoint
	callers []*endpoint

	dialsBefore map[*testbed.Runtime]int // how often each caller had dialled before the backend's current run
	withWebRTC  map[*testbed.Runtime]bool
}

func playCrowd(t reporter, sys system, seed int) {
	c := &crowd{sys: sys, dialsBefore: map[*testbed.Runtime]int{}, withWebRTC: map[*testbed.Runtime]bool{}}
	c.t = t
	c.model = model{random: rand.New(rand.NewPCG(uint64(seed), 1)), calls: map[string]*call{}}
	defer c.dump()
	name := fmt.Sprintf("crowd%d", seed)
	backend := &program{options: control.Options{URL: sys.node, Name: name, Key: name}}
	c.launch(backend, c.oneIn(3))
	c.backend = &endpoint{owner: backend, address: backend.Address}
	for i := range fewestCallers + c.random.IntN(mostCallers-fewestCallers+1) {
		c.addCaller(fmt.Sprintf("%s-%d", name, i), i < mostWithWebRTC && !c.oneIn(4))
	}
	c.wave()
	for _, caller := range c.callers {
		if caller.owner.options.Direct && backend.options.Direct {
			c.goDirect(caller)
		}
	}
	for range 3 {
		pick(c.random, c.wave, c.queueUp, c.loseCaller, c.replaceBackend)()
	}
	c.wave()
	c.checkDials()
	for _, e := range append(c.callers, c.backend) {
		e.owner.Do("close", "")
	}
	c.checkPaths()
	judge(t, c.runs, c.calls)
}

// launch starts a run of a program. Only the Go driver has WebRTC.
func (c *crowd) launch(p *program, webRTC bool) {
	driver := pick(c.random, c.sys.drivers[:]...)
	if webRTC {
		driver = c.sys.drivers[0]
		c.note("with WebRTC:")
	}
	p.options.Direct = webRTC
	c.start(p, driver)
	c.withWebRTC[p.Runtime] = webRTC
}

// addCaller starts a caller, whose link may be slower than the others'.
func (c *crowd) addCaller(key string, webRTC bool) {
	p := &program{router: testbed.StartRouter(c.t, c.sys.node)}
	p.options = control.Options{URL: p.router.URL, Key: key}
	c.launch(p, webRTC)
	shape := testbed.Shape{Delay: pick(c.random, 0, 0, 0, 10*time.Millisecond, 50*time.Millisecond)}
	p.router.Up.SetShape(shape)
	p.router.Down.SetShape(shape)
	c.callers = append(c.callers, &endpoint{owner: p, address: p.Address})
}

// postWave has each caller make one to three calls, in random order. All of them must succeed.
func (c *crowd) postWave() (calls []*call) {
	c.note("wave")
	for _, i := range c.random.Perm(len(c.callers)) {
		for range 1 + c.random.IntN(3) {
			script := control.Script{Throw: c.oneIn(16), Sleep: pick(c.random, 0, 0, 0, 1)}
			kind := pick(c.random, "request", "request", "send")
			calls = append(calls, c.post(c.newCall(kind, c.callers[i], c.backend, script, false)))
		}
	}
	return calls
}

func (c *crowd) wave() { expectOutcomes(c.t, c.postWave()...) }

// block holds the listener in a request of this caller, and returns that call and the name of its gate.
func (c *crowd) block(caller *endpoint) (held *call, gate string) {
	gate = testbed.Unique("gate")
	c.note("block the listener")
	held = c.post(c.newCall("request", caller, c.backend, control.Script{Gate: gate}, false))
	awaitReceipt(c.t, held)
	return held, gate
}

// queueUp lets a wave wait for the listener, which then answers it all at once.
func (c *crowd) queueUp() {
	held, gate := c.block(pick(c.random, c.callers...))
	calls := c.postWave()
	c.backend.owner.Do("unblock", gate)
	expectOutcomes(c.t, append(calls, held)...)
}

// loseCaller lets a caller vanish just before its reply. The listener waits for that reply, and must hold up nobody.
func (c *crowd) loseCaller() {
	i := c.random.IntN(len(c.callers))
	lost := c.callers[i]
	c.callers = slices.Delete(c.callers, i, i+1)
	held, gate := c.block(lost)
	held.mayFail = true
	c.note("lose %s", lost.address)
	lost.owner.router.Down.SetShape(testbed.Shape{Delay: time.Hour}) // so that it cannot return
	lost.owner.router.Forget()
	calls := c.postWave()
	c.backend.owner.Do("unblock", gate)
	expectOutcomes(c.t, calls...)
	lost.owner.Do("close", "")
}

// replaceBackend restarts the backend with its key, in any language and with or without WebRTC.
func (c *crowd) replaceBackend() {
	c.checkDials()
	p := c.backend.owner
	c.note("close the backend")
	p.Do("close", "")
	for _, caller := range c.callers {
		c.dialsBefore[caller.owner.Runtime] = len(caller.owner.Events(control.Dialled))
	}
	c.launch(p, c.oneIn(2))
	// A caller's first call may fail, because it may not have heard of the restart.
	var calls []*call
	for _, caller := range c.callers {
		first := c.newCall("send", caller, c.backend, control.Script{}, true)
		first.Deadline = generousDeadline
		calls = append(calls, c.post(first))
	}
	expectOutcomes(c.t, calls...)
	c.wave()
}

// goDirect has a caller send until a message takes the direct path.
func (c *crowd) goDirect(caller *endpoint) {
	for end := time.Now().Add(testbed.Timeout); time.Now().Before(end); {
		sent := c.post(c.newCall("send", caller, c.backend, control.Script{Sleep: 20}, false))
		expectOutcomes(c.t, sent)
		if sent.sender.Await(control.Settled, sent.ID).Path == "direct" {
			return
		}
	}
	c.t.fault(wrongPath, "%s has not found the direct path", caller.address)
}

// checkDials checks that no caller has dialled a run without WebRTC more than once.
func (c *crowd) checkDials() {
	if c.backend.owner.options.Direct {
		return
	}
	for _, caller := range c.callers {
		run := caller.owner.Runtime
		if dials := len(run.Events(control.Dialled)) - c.dialsBefore[run]; dials > 1 {
			c.t.fault(wrongPath, "%s has dialled a backend without WebRTC %d times", caller.address, dials)
		}
	}
}

// checkPaths checks that each message took the relay unless both of its ends have WebRTC.
func (c *crowd) checkPaths() {
	for _, run := range c.runs {
		for _, e := range run.Events(control.Received) {
			mayGoDirect := c.withWebRTC[run] && c.withWebRTC[c.calls[e.ID].sender]
			if e.Path != "relay" && !mayGoDirect {
				c.t.fault(wrongPath, "%s came by the path %s", e.ID, e.Path)
			}
		}
	}
}
