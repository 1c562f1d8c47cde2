//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/bench/internal/wan"
	"github.com/hyroute/hyroute/internal/testbed/chromium"
)

// firstPort is where the servers' ports begin. Each server has one of its own.
const firstPort = 18_000

// bench is a run.
type bench struct {
	settings settings
	site     *site
	record   *record
	browser  *chromium.Browser // of this round
	network  *wan.Network      // for the parts on an emulated link
	other    *bench            // of the checkout that -other names
	reversed bool              // this round takes subjects and builds in reverse order
	last     atomic.Int64      // number of the last pair
}

// newOther returns a bench on the same network for the checkout that -other names.
func (b *bench) newOther() (*bench, error) {
	s, err := b.settings.ofOther()
	if err != nil {
		return nil, err
	}
	site, err := newSite(s)
	if err != nil {
		return nil, err
	}
	if err := site.listenAt(b.network.Clients); err != nil {
		return nil, errors.Join(err, site.close())
	}
	return &bench{settings: s, site: site, network: b.network}, nil
}

// part is something that is measured of every subject.
type part struct {
	name    string
	measure func(b *bench, ctx context.Context, s subject) ([]result, error)
	most    time.Duration // that one subject may take in one round
	pages   bool          // pages only: native ends are passed over
	distant bool          // on an emulated link, with a new browser or process for each end
	bundled bool          // of bundles that the libraries' installation makes
	only    []string      // the subjects that have this part; nil: all
	// together is how many subjects are measured at a time. 0: one.
	together int
}

var parts = []part{
	{name: "rtt", measure: (*bench).rtt, most: 3 * time.Minute},
	{name: "speed", measure: (*bench).speed, most: 2 * time.Minute},
	{name: "link", measure: (*bench).links, most: 15 * time.Minute, distant: true, only: []string{
		"ws", "hyroute-relay", "dc", "hyroute-direct",
	}},
	{name: "file", measure: (*bench).file, most: 3 * time.Minute, only: []string{"dc", "hyroute-direct", "hyroute-relay", "peerjs", "trystero"}},
	{name: "transfer", measure: (*bench).transfers, most: 2 * time.Hour, distant: true, only: []string{
		"hyroute-relay", "hyroute-direct", "peerjs", "trystero",
	}},
	{name: "allowance", measure: (*bench).allowances, most: time.Hour, distant: true, only: []string{
		"hyroute-relay", "hyroute-direct",
	}},
	{name: "broadcast", measure: (*bench).broadcast, most: 3 * time.Minute, only: []string{"hyroute-direct", "trystero"}},
	{name: "idle", measure: (*bench).idle, most: 3 * time.Minute, only: []string{
		"hyroute-relay", "dc", "hyroute-direct", "hyroute-go", "pion", "hyroute-pion",
	}},
	{name: "start", measure: (*bench).start, most: time.Minute, pages: true},
	{name: "cold", measure: (*bench).cold, most: time.Minute, pages: true, bundled: true},
	{name: "death", measure: (*bench).deaths, most: 5 * time.Minute, pages: true, together: together},
}

func partNames() []string {
	var names []string
	for _, p := range parts {
		names = append(names, p.name)
	}
	return names
}

func pickParts(list string) ([]part, error) {
	wanted := strings.Split(list, ",")
	var picked []part
	for _, p := range parts {
		if slices.Contains(wanted, p.name) || list == "all" {
			picked = append(picked, p)
		}
	}
	for _, name := range wanted {
		if name != "all" && !slices.Contains(partNames(), name) {
			return nil, fmt.Errorf("there is no part %q: there are %s", name, strings.Join(partNames(), ", "))
		}
	}
	return picked, nil
}

// round measures all parts of all subjects once, in a browser of its own. Every second round goes the other way round.
func (b *bench) round(ctx context.Context, round int, who []subject, what []part) (err error) {
	if slices.ContainsFunc(what, func(p part) bool { return !p.distant }) {
		b.browser, err = startChromium(ctx, nil)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, b.browser.Close()) }()
	}
	b.reversed = round%2 == 0
	who = slices.Clone(who)
	if b.reversed {
		slices.Reverse(who)
	}
	for _, p := range what {
		places := make(chan struct{}, max(1, p.together))
		var running sync.WaitGroup
		for _, s := range who {
			if p.pages && !s.inPages() || s.requestsOnly || p.only != nil && !slices.Contains(p.only, s.name) {
				continue
			}
			places <- struct{}{}
			running.Go(func() {
				defer func() { <-places }()
				b.measure(ctx, round, p, s)
			})
		}
		running.Wait()
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

// measure measures a part of a subject, and records what came of it.
func (b *bench) measure(ctx context.Context, round int, p part, s subject) {
	fmt.Fprintf(os.Stderr, "round %d of %d: %s of %s\n", round, b.settings.rounds, p.name, s.name)
	within, stop := context.WithTimeout(ctx, p.most)
	defer stop()
	results, err := p.measure(b, within, s)
	if err != nil && ctx.Err() == nil {
		fmt.Fprintf(os.Stderr, "  %s of %s failed: %v\n", p.name, s.name, err)
		results = append(results, result{Text: err.Error()})
	}
	for _, r := range results {
		r.Part, r.Subject, r.Round = p.name, s.name, round
		b.record.add(r)
	}
}
