//go:build linux

package main

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
)

// allowanceLinks are two on which the relay is faster, and one that the direct path fills.
const allowanceLinks = "100,100/1,20/0/20"

// granted marks the cases of hyroute-direct in which the node has limits.bulkRelay.
const granted = ", granted"

// congestionControls are those of CUBIC and BBR that the kernel has.
func congestionControls() ([]string, error) {
	text, err := os.ReadFile("/proc/sys/net/ipv4/tcp_available_congestion_control")
	names := slices.DeleteFunc([]string{"bbr", "cubic"}, func(name string) bool {
		return !slices.Contains(strings.Fields(string(text)), name)
	})
	if err == nil && len(names) == 0 {
		err = errors.New("the kernel has neither CUBIC nor BBR")
	}
	return names, err
}

// allowances times a file on each link with an allowance, and on each path alone. The direct path alone uses no TCP
// for the file, so it is measured once.
func (b *bench) allowances(ctx context.Context, s subject) (results []result, err error) {
	controls, err := congestionControls()
	if err != nil {
		return nil, err
	}
	s.options = map[string]any{"direct": s.direct, "encryption": "require"}
	withTCP := s
	suffix := ""
	if s.direct {
		withTCP.server = "hyroute-bulk"
		suffix = granted
	}
	measure := func(name string, s subject, l link) {
		measured, failure := b.transfer(ctx, name, s, chromiumEnds, l)
		results = append(results, measured...)
		err = errors.Join(err, failure)
	}
	for _, l := range b.settings.linksOr(allowanceLinks) {
		if s.direct {
			measure(l.String(), s, l)
		}
		for _, control := range controls {
			if failure := b.network.UseCongestionControl(control); failure != nil {
				return results, errors.Join(err, failure)
			}
			measure(l.String()+"; "+control+suffix, withTCP, l)
		}
	}
	return results, errors.Join(err, b.network.UseCongestionControl(""))
}
