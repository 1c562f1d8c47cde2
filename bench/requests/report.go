//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/bench/internal/stats"
)

// A figure is one number about a turn.
type figure func(turn) float64

func backendCPU(t turn) float64 { return perRequest(t, t.backend) }
func serverCPU(t turn) float64  { return perRequest(t, t.server) }
func totalCPU(t turn) float64   { return perRequest(t, t.backend+t.server) }
func frames(t turn) float64     { return float64(t.Frames) / float64(t.Answered) }
func median(t turn) float64     { return t.Median.Seconds() * 1000 }
func p99(t turn) float64        { return t.P99.Seconds() * 1000 }

// perRequest returns microseconds.
func perRequest(t turn, used time.Duration) float64 {
	return float64(used.Microseconds()) / float64(t.Answered)
}

// medianOf returns the median of a figure over the subject's turns.
func (s *subject) medianOf(f figure) float64 { return medianOver(s.turns, f) }

func medianOver(turns []turn, f figure) float64 {
	var values []float64
	for _, t := range turns {
		values = append(values, f(t))
	}
	return stats.Median(values)
}

// failures returns the failed requests by cause, including those before the measured turns.
func (s *subject) failures() (byCause map[string]int, total int) {
	byCause = map[string]int{}
	for _, t := range append([]turn{s.firstContact, s.warmUp}, s.turns...) {
		for cause, count := range t.Failures {
			byCause[cause] += count
			total += count
		}
	}
	return byCause, total
}

func printHead(columns ...string) {
	fmt.Printf("\n| %s |\n|%s\n", strings.Join(columns, " | "), strings.Repeat("---|", len(columns)))
}

func printCosts(subjects []*subject) {
	fmt.Printf("%d clients, each with a request every %v. CPU times are µs for one request.\n", *clientCount, *period)
	printHead("Subject", "Backend", "Server", "Frames", "Median, ms", "99%, ms", "Failures", "First contact: backend",
		"Server")
	for _, s := range subjects {
		_, failed := s.failures()
		fmt.Printf("| `%s` | %.0f | %.0f | %.1f | %.1f | %.0f | %d | %.0f | %.0f |\n",
			s.name, s.medianOf(backendCPU), s.medianOf(serverCPU), s.medianOf(frames), s.medianOf(median), s.medianOf(p99),
			failed, backendCPU(s.firstContact), serverCPU(s.firstContact))
	}
}

var comparisons = []struct {
	title, ours, theirs string
	cost                figure
}{
	{"A Node.js backend, over Socket.IO", "hyroute-js", "socketio", backendCPU},
	{"The node, over nats-server, with Node.js backends", "hyroute-js", "nats-js", serverCPU},
	{"A Go backend and the node, over the same with NATS", "hyroute-go", "nats-go", totalCPU},
}

func turnsByName(subjects []*subject) map[string][]turn {
	turnsOf := map[string][]turn{}
	for _, s := range subjects {
		turnsOf[s.name] = s.turns
	}
	return turnsOf
}

// printQueueRatios compares the CPU time of backend and server together, and the median delay.
func printQueueRatios(subjects []*subject) {
	turnsOf := turnsByName(subjects)
	printHead("A request through a queue", "Over one to an address", "Over NATS's queue group")
	for _, backend := range []struct{ title, language string }{{"Node.js", "js"}, {"Go", "go"}} {
		queued := turnsOf["hyroute-"+backend.language+"-queue"]
		addressed := turnsOf["hyroute-"+backend.language]
		grouped := turnsOf["nats-"+backend.language+"-queue"]
		row := func(title string, f figure) {
			fmt.Printf("| %s, with a %s backend | %s | %s |\n",
				title, backend.title, formatRatio(f, queued, addressed), formatRatio(f, queued, grouped))
		}
		row("CPU time of backend and server", totalCPU)
		row("Median delay", median)
	}
}

func printRatios(subjects []*subject) {
	turnsOf := turnsByName(subjects)
	printHead("CPU time for a request", "Clients without WebRTC", "Clients that try WebRTC")
	for _, c := range comparisons {
		relayed := formatRatio(c.cost, turnsOf[c.ours], turnsOf[c.theirs])
		direct := formatRatio(c.cost, turnsOf[c.ours+"-webrtc"], turnsOf[c.theirs])
		fmt.Printf("| %s | %s | %s |\n", c.title, relayed, direct)
	}
}

// formatRatio returns the median, lowest and highest of the ratios within each round, or "" if a subject has not run.
func formatRatio(cost figure, ours, theirs []turn) string {
	if ours == nil || theirs == nil {
		return ""
	}
	var ratios []float64
	for round := range ours {
		ratios = append(ratios, cost(ours[round])/cost(theirs[round]))
	}
	return fmt.Sprintf("%.2f (%.2f to %.2f)", stats.Median(ratios), slices.Min(ratios), slices.Max(ratios))
}

func printFailures(subjects []*subject) {
	for _, s := range subjects {
		if byCause, total := s.failures(); total > 0 {
			fmt.Printf("\nFailures of `%s`: %v\n", s.name, byCause)
		}
	}
}
