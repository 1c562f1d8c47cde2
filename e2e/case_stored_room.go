//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/chromium"
)

func init() {
	const name, secret = "stored-room", "the secret of the stored-room case"
	standaloneCases = append(standaloneCases,
		standaloneCase{name, "chromium-secret", busy, storedRoom(newSingleNode, secret)})
	furtherCases = append(furtherCases,
		standaloneCase{name, "chromium-plain", busy, storedRoom(newSingleNode, "")},
		standaloneCase{name, "chromium-cluster", busy, storedRoom(newThreeNodes, "")})
}

// A typist is a tab that runs page/typist.js.
type typist struct {
	*browser
	name string
}

// saved is how many of its edits it has reported as saved.
func (y *typist) saved() (count int) {
	for _, e := range y.told.of("saved") {
		count = max(count, e.Count)
	}
	return count
}

// storedRun is the state of the stored-room case.
type storedRun struct {
	*trial
	nodes   storingNodes
	browser *browser
	script  string
	options map[string]any // of end.open
	all     []*typist      // that have ever typed
	present []*typist      // oldest first
}

func storedRoom(newNodes newStoringNodes, secret string) func(context.Context, *trial) error {
	return func(ctx context.Context, t *trial) (err error) {
		ctx, stop := context.WithTimeout(ctx, 10*time.Minute)
		defer stop()
		folder, err := os.MkdirTemp("", "stored-room")
		if err != nil {
			return err
		}
		defer os.RemoveAll(folder)
		r := &storedRun{trial: t}
		if r.nodes, err = newNodes(t, folder); err != nil {
			return err
		}
		defer r.nodes.killAll()
		domain, urls := r.nodes.addresses()
		if r.options = map[string]any{"domain": domain, "urls": urls}; secret != "" {
			r.options["secret"] = secret
		}
		if err := errors.Join(t.node.start(ctx), r.nodes.start(ctx)); err != nil {
			return err
		}
		if r.script, err = bundlePage(ctx, t.settings, "page/typist.js"); err != nil {
			return err
		}
		if r.browser, err = startBrowser(ctx, t.alive, chrome, t.places[0], nil, newNews()); err != nil {
			return err
		}
		return errors.Join(r.play(ctx), r.reportedErrors(), r.browser.close())
	}
}

func (r *storedRun) play(ctx context.Context) error {
	kills := 5
	if r.settings.short {
		kills = 2
	}
	r.seen["kills"] = kills
	for range 3 {
		if err := r.join(ctx); err != nil {
			return err
		}
	}
	for kill := range kills - 1 {
		if err := r.killAndReplace(ctx, kill%2 == 0); err != nil {
			return fmt.Errorf("kill %d: %w", kill+1, err)
		}
	}
	// Members who outlived the last kill, or left properly, would store again whatever the node has lost.
	if err := errors.Join(r.leave(ctx), r.awaitSaving(ctx), r.nodes.killAll()); err != nil {
		return err
	}
	for len(r.present) > 0 {
		if err := r.crash(ctx); err != nil {
			return err
		}
	}
	if err := r.nodes.start(ctx); err != nil {
		return err
	}
	r.seen["members"] = len(r.all)
	_, err := r.open(ctx)
	return err
}

// killAndReplace kills the node, and replaces the oldest member. One that crashes loses only its unsaved edits.
func (r *storedRun) killAndReplace(ctx context.Context, crashes bool) error {
	if err := errors.Join(r.awaitSaving(ctx), r.nodes.killOwner(ctx)); err != nil {
		return err
	}
	r.note("the node is killed")
	if crashes {
		if err := r.crash(ctx); err != nil {
			return err
		}
	}
	err := both(func() error { return r.nodes.start(ctx) }, func() error { return r.join(ctx) })
	if err != nil || crashes {
		return err
	}
	return errors.Join(r.awaitSaving(ctx), r.leave(ctx))
}

// open opens the document in a new tab, and checks that it has all that was saved before.
func (r *storedRun) open(ctx context.Context) (*typist, error) {
	tab := &browser{origin: r.browser.origin, openTab: r.browser.openTab, told: newNews()}
	y := &typist{tab, fmt.Sprint("e", len(r.all))}
	saved := map[string]int{}
	for _, other := range r.all {
		saved[other.name] = other.saved()
	}
	if err := y.open(ctx); err != nil {
		return nil, err
	}
	var words []string
	if err := errors.Join(y.page.Eval(ctx, r.script, nil), y.call(ctx, "open", &words, r.options)); err != nil {
		return nil, fmt.Errorf("%s: %w", y.name, err)
	}
	r.note("%s has opened %d words", y.name, len(words))
	return y, judgeWords(r.line, words, saved)
}

func (r *storedRun) join(ctx context.Context) error {
	y, err := r.open(ctx)
	if err != nil {
		return err
	}
	r.all, r.present = append(r.all, y), append(r.present, y)
	return y.call(ctx, "type", nil, y.name)
}

func (r *storedRun) takeOldest() *typist {
	y := r.present[0]
	r.present = r.present[1:]
	return y
}

func (r *storedRun) crash(ctx context.Context) error {
	return r.takeOldest().page.(*chromium.Page).Crash(ctx)
}

func (r *storedRun) leave(ctx context.Context) error {
	y := r.takeOldest()
	var made int
	if err := y.call(ctx, "leave", &made); err != nil {
		return fmt.Errorf("%s: %w", y.name, err)
	}
	_, err := y.told.wait(ctx, "saved", func(e event) bool { return e.Count == made })
	return errors.Join(err, y.page.Close(ctx))
}

// awaitSaving waits until each member has saved an edit that it has not made yet.
func (r *storedRun) awaitSaving(ctx context.Context) error {
	ctx, stop := context.WithTimeout(ctx, roomStepTimeout)
	defer stop()
	made := make([]int, len(r.present))
	for i, y := range r.present {
		if err := y.call(ctx, "made", &made[i]); err != nil {
			return err
		}
	}
	for i, y := range r.present {
		if _, err := y.told.wait(ctx, "saved", func(e event) bool { return e.Count > made[i] }); err != nil {
			return fmt.Errorf("%s: %w", y.name, err)
		}
	}
	return nil
}

func (r *storedRun) reportedErrors() (err error) {
	for _, y := range r.all {
		for _, e := range y.told.of("error") {
			err = errors.Join(err, fmt.Errorf("%s: %s", y.name, e.Text))
		}
	}
	return err
}

// judgeWords checks a document against the number of saved edits of each typist. page/typist.js says what they are.
func judgeWords(l *line, words []string, saved map[string]int) error {
	var lost []string
	l.Sent = 0
	for name, count := range saved {
		l.Sent += count
		for n := range count {
			word := fmt.Sprint(name, " ", n)
			switch n % 5 {
			case 2: // may have been removed, saved or not
			case 4:
				if slices.Contains(words, fmt.Sprint(name, " ", n-2)) {
					lost = append(lost, word)
				}
			default:
				if !slices.Contains(words, word) {
					lost = append(lost, word)
				}
			}
		}
	}
	l.Received = l.Sent - len(lost)
	l.Duplicates = len(words) - len(slices.Compact(slices.Sorted(slices.Values(words))))
	if len(lost) > 0 || l.Duplicates > 0 {
		return fmt.Errorf("%d duplicates; saved and lost: %.300s", l.Duplicates, fmt.Sprint(lost))
	}
	return nil
}
