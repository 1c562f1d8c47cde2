package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"crypto/rand"

	"github.com/hyroute/hyroute/host"
)

// A summary is the result of send --count.
type summary struct {
	To        string            `json:"to"`
	Sent      int               `json:"sent"`
	Delivered int               `json:"delivered"`
	Failed    int               `json:"failed"`
	Paths     map[host.Path]int `json:"paths"`
	MedianMs  float64           `json:"medianMs"`
	MaxMs     float64           `json:"maxMs"`
	Error     string            `json:"error,omitempty"` // the first error
}

// stream sends --count numbered messages at --rate, and prints a summary of their outcomes.
func (s *sender) stream(ctx context.Context, r *host.Runtime, to string) error {
	name := rand.Text()
	begun := time.Now()
	sum := summary{To: to, Paths: map[host.Path]int{}}
	var sent []*host.Sent
	wake := time.NewTimer(0)
	defer wake.Stop()
	for n := 1; n <= s.count; n++ {
		// Each send time is computed from the start, so that one late message does not delay all later ones.
		wake.Reset(time.Until(begun.Add(time.Duration(float64(n-1) / s.rate * float64(time.Second)))))
		select {
		case <-wake.C:
		case <-ctx.Done():
			return ctx.Err()
		case <-r.Done():
		}
		value := map[string]any{"stream": name, "n": n, "at": nowMillis()}
		sent = append(sent, r.Post(host.Draft{To: to, Value: value, Lane: s.lane, Deadline: s.timeout}))
	}
	var took []float64
	var first error
	for _, m := range sent {
		sum.Sent++
		receipt, err := m.Wait(ctx)
		if err != nil {
			sum.Failed++
			if first == nil {
				first = err
				sum.Error = err.Error()
			}
			continue
		}
		sum.Delivered++
		sum.Paths[receipt.Path]++
		took = append(took, float64(receipt.Took.Microseconds())/1000)
	}
	slices.Sort(took)
	if len(took) > 0 {
		sum.MedianMs = took[len(took)/2]
		sum.MaxMs = took[len(took)-1]
	}
	if s.json {
		if err := s.line(sum); err != nil {
			return err
		}
	} else {
		fmt.Fprintln(s.command.OutOrStdout(), sum)
	}
	return first
}

// String formats the summary as human-readable text.
func (s summary) String() string {
	var by []string
	for _, p := range slices.Sorted(maps.Keys(s.Paths)) {
		by = append(by, fmt.Sprintf("%d by the %s path", s.Paths[p], p))
	}
	text := fmt.Sprintf("%d of %d delivered", s.Delivered, s.Sent)
	if len(by) > 0 {
		text += " (" + strings.Join(by, ", ") +
			fmt.Sprintf("); median %s, maximum %s", inMillis(s.MedianMs), inMillis(s.MaxMs))
	}
	return text
}
