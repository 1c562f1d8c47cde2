//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/hyroute/hyroute/bench/internal/wan"
)

// link is what lies between two ends.
type link struct {
	wan.Link
	loopback bool // both ends are on the server's machine, and nothing is emulated
}

// parseLinks reads a list such as "20,100/1,20/0/20,loopback". mbit is the rate of a link that names none.
func parseLinks(list string, mbit float64) (links []link, err error) {
	if list == "" {
		return nil, nil
	}
	for item := range strings.SplitSeq(list, ",") {
		l, ok := parseLink(strings.TrimSpace(item), mbit)
		if !ok {
			return nil, fmt.Errorf("-links: %q is neither loopback nor MS[/LOSS[/MBIT]], such as 100/1", item)
		}
		links = append(links, l)
	}
	return links, nil
}

func parseLink(text string, mbit float64) (link, bool) {
	if text == "loopback" {
		return link{loopback: true}, true
	}
	numbers := []float64{0, 0, mbit}
	for i, field := range strings.SplitN(text, "/", len(numbers)) {
		value, err := strconv.ParseFloat(field, 64)
		if err != nil || value < 0 {
			return link{}, false
		}
		numbers[i] = value
	}
	roundTrip := time.Duration(numbers[0] * float64(time.Millisecond))
	return link{Link: wan.Link{RoundTrip: roundTrip, Loss: numbers[1] / 100, Mbit: numbers[2]}}, numbers[1] < 100
}

// linksOr returns the links of the command line, or else those of list, which must be valid.
func (s settings) linksOr(list string) []link {
	if len(s.links) > 0 {
		return s.links
	}
	links, _ := parseLinks(list, float64(s.mbit))
	return links
}

func (l link) String() string {
	if l.loopback {
		return "loopback"
	}
	name := fmt.Sprintf("%d ms, %g%% loss", l.RoundTrip.Milliseconds(), 100*l.Loss)
	if l.Mbit > 0 {
		name += fmt.Sprintf(", %g Mbit/s", l.Mbit)
	}
	return name
}

// links measures the steady bulk rate on each link: of messages, and for hyroute of a stream too.
func (b *bench) links(ctx context.Context, s subject) (results []result, err error) {
	modes := []string{"send"}
	if s.name != s.bare {
		modes = append(modes, "stream")
	}
	for _, link := range b.settings.linksOr("20,20/1,100,100/1") {
		r := result{Case: link.String(), Values: map[string]float64{}}
		for _, mode := range modes {
			rate, err := b.bulk(ctx, s, link, mode)
			if err != nil {
				return results, fmt.Errorf("%s, %s: %w", r.Case, mode, err)
			}
			r.Values[mode], r.Values[mode+" changes"] = rate.MBs, rate.Changes
		}
		results = append(results, r)
	}
	return results, nil
}

type bulkRate struct{ MBs, Changes float64 }

func (b *bench) bulk(ctx context.Context, s subject, l link, mode string) (rate bulkRate, err error) {
	p, err := b.newDistantPair(ctx, s, chromiumEnds, l)
	if err != nil {
		return rate, err
	}
	defer func() { err = errors.Join(err, p.close(context.WithoutCancel(ctx))) }()
	if err := p.open(ctx); err != nil {
		return rate, err
	}
	if err := p.a.Call(ctx, "bulk.flood", nil, mode); err != nil {
		return rate, err
	}
	err = p.b.Call(ctx, "bulk.rate", &rate.MBs, b.settings.warm.Milliseconds(), b.settings.steady.Milliseconds())
	return rate, errors.Join(err, p.a.Call(ctx, "bulk.pathChanges", &rate.Changes))
}
