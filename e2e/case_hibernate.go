//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

func init() {
	standaloneCases = append(standaloneCases,
		standaloneCase{"edge-hibernate", edgeChrome.String(), busy, edgeHibernate})
}

const (
	echoAddress  = "hyperty://localhost/echo"
	echoDeadline = 5 * time.Minute
)

// edgeHibernate streams from a page to a HyrouteObject, which sends a message back for each, while the object is
// evicted and workerd is killed. Only the node ever wakes the object. The full form then leaves it idle.
func edgeHibernate(ctx context.Context, t *trial) error {
	ctx, stop := context.WithTimeout(ctx, echoDeadline)
	defer stop()
	p := plan{To: echoAddress, Count: 10_000, Rate: 400, Most: 100, Deadline: int(echoDeadline.Milliseconds())}
	faults := 20
	if t.settings.short {
		p.Count, faults = 1000, 4
	}
	echo, err := startEcho(ctx, t)
	if err != nil {
		return err
	}
	err = both(func() error { return t.b.stream(ctx, p) }, func() error { return echo.disturb(ctx, t, p.Count, faults) })
	if err != nil {
		return err
	}
	state, err := echo.settled(ctx)
	if err != nil {
		return err
	}
	t.seen["faults"], t.seen["instances"], t.seen["handlersRepeated"] = faults, state.Instances, state.Repeated
	if state.Instances <= faults || state.Repeated > faults {
		return fmt.Errorf("%d faults led to %d instances and %d repeated handlers", faults, state.Instances, state.Repeated)
	}
	if !t.settings.short {
		err = echo.idle(ctx, t, state, p.Count)
		p.Count++
	}
	records, failed := t.gather()
	t.records = records
	return errors.Join(err, failed, wants{sent: 2 * p.Count}.judge(t.line, records))
}

// echoObject is the object of e2e/workerd/echo.js.
type echoObject struct{ *workerd }

type echoState struct {
	Instances int   // runs of the constructor
	Repeated  int   // handlers that had begun and not finished in an earlier instance
	QuietMs   int64 // between the previous instance's last event or core step and this instance
}

func startEcho(ctx context.Context, t *trial) (echo echoObject, err error) {
	ends := t.network.Ends()
	if echo.workerd, err = startWorkerd(ctx, t.alive, t.settings, ends[0], "echo"); err != nil {
		return echo, err
	}
	t.a = &side{end: echo, name: "a", news: newNews()}
	config := filepath.Join(echo.folder, "node.yaml")
	text := fmt.Appendf(nil, "workers: [{names: [echo], url: 'http://%s', secret: %s}]", echo.address(), workerSecret)
	t.node.arguments = []string{"--config", config, "--domain", "localhost"}
	if err := errors.Join(os.WriteFile(config, text, 0o600), t.node.start(ctx)); err != nil {
		return echo, err
	}
	page := &side{name: "b", news: newNews()}
	if page.end, err = startBrowser(ctx, t.alive, chrome, ends[1], nil, page.news); err != nil {
		return echo, err
	}
	t.b = page
	return echo, page.connect(ctx, joining{URL: t.url()})
}

func (o echoObject) call(ctx context.Context, method string, result any, _ ...any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+o.address()+"/"+method, nil)
	if err != nil {
		return err
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return json.NewDecoder(response.Body).Decode(result)
}

// settled waits until the object's own messages are settled.
func (o echoObject) settled(ctx context.Context) (state echoState, err error) {
	err = o.call(ctx, "settled", &state)
	return state, err
}

// disturb spreads evictions and kills, in turn, over a stream of count messages.
func (o echoObject) disturb(ctx context.Context, t *trial, count, faults int) error {
	for i := 1; i <= faults; i++ {
		if _, err := t.b.news.wait(ctx, eventPosted, func(e event) bool { return e.Count >= i*count/(faults+1) }); err != nil {
			return err
		}
		time.Sleep(rand.N(20 * time.Millisecond)) // varies what the fault interrupts
		var err error
		if i%2 == 0 {
			t.note("workerd is killed")
			o.kill()
			err = o.start(ctx)
		} else {
			t.note("the object is evicted")
			err = o.call(ctx, "evict", new(string))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// idle checks that the object does nothing for a minute, on an open socket, and that a message then wakes it.
func (o echoObject) idle(ctx context.Context, t *trial, before echoState, next int) error {
	t.b.news.forget(eventPresence)
	time.Sleep(time.Minute + 5*time.Second)
	if err := t.b.stream(ctx, plan{To: echoAddress, Count: 1, Rate: 100, First: next}); err != nil {
		return err
	}
	after, err := o.settled(ctx)
	t.seen["quietMs"] = after.QuietMs
	switch woken := after.Instances - before.Instances; {
	case err != nil:
		return err
	case woken != 1 || after.QuietMs < time.Minute.Milliseconds():
		return fmt.Errorf("the idle object was constructed %d times, and was quiet for %d ms", woken, after.QuietMs)
	case len(t.b.news.of(eventPresence)) > 0:
		return errors.New("the hibernating object lost its connection")
	}
	return nil
}
