package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/terminal"
)

// restored waits for the messages that an earlier run with the same --store left pending, and reports their outcomes.
func (s *sender) restored(ctx context.Context, r *host.Runtime) error {
	var failed error
	for _, restored := range r.Restored() {
		receipt, err := restored.Wait(ctx)
		o := s.outcomeOf(restored.Draft.To, receipt, err)
		o.Restored = true
		if answer := restored.Answer(); answer != nil {
			o.Path = answer.Path
			o.Answer = jsonValue(answer)
		}
		if s.json {
			failed = errors.Join(failed, s.line(o))
		} else if err == nil {
			_, err = fmt.Fprintf(s.command.OutOrStdout(), "from the run before, to %s: %s\n", terminal.Line(o.To),
				o.Outcome)
		}
		failed = errors.Join(failed, err)
	}
	return failed
}
