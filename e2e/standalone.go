//go:build linux

package main

import (
	"context"

	"github.com/hyroute/hyroute/internal/testbed/lan"
)

// standaloneCase is a case that starts its own nodes and clients, and judges its own result.
type standaloneCase struct {
	name   string
	ends   string // what takes part, printed as the line's pair
	demand demand
	run    func(context.Context, *trial) error
}

// standaloneCases, like cases, may be appended to by the init function of a case's file.
var standaloneCases []standaloneCase

// furtherCases are left out of a short run that names no cases.
var furtherCases []standaloneCase

// sweeps run only in a full run that names their case.
var sweeps []standaloneCase

// trial is one run of a standalone case. Its stage has no ends, and its node is not started.
type trial struct {
	*stage
	line *line
}

// runStandalone runs a standalone case. The error says why the line is not ok.
func runStandalone(ctx context.Context, s settings, c standaloneCase) (line, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	l := line{Case: c.name, Pair: c.ends}
	endStartup() // these cases start programs throughout
	network, err := lan.New("a", "b")
	if err != nil {
		return l, err
	}
	st := emptyStage(ctx, s, network)
	err = c.run(ctx, &trial{st, &l})
	return st.conclude(l, st.records, err)
}
