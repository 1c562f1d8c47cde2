//go:build linux

package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

const stoppedNote = "\n* Stopped at -limit: the rate until then, for the libraries with their own framing.\n\n"

// transferRounds are the rounds of one subject in one case.
type transferRounds struct {
	record *record
	where  result
}

func (r *record) transferRounds(part, subject, name string) transferRounds {
	return transferRounds{r, result{Part: part, Subject: subject, Case: name}}
}

func (t transferRounds) of(value string) []float64 { return t.record.of(t.where, value) }

func (t transferRounds) rates() []float64 { return t.of("mbs") }

// cell is the rate, marked if a round was stopped.
func (t transferRounds) cell() string {
	if len(t.of("stopped")) > 0 {
		return spread("%.3g", t.rates()) + " *"
	}
	return spread("%.3g", t.rates())
}

// printRows prints a table of transfers, unless it has no rows.
func printRows(w io.Writer, head []string, rows [][]string) {
	if len(rows) == 0 {
		return
	}
	slices.SortFunc(rows, slices.Compare)
	heading(w, head)
	for _, cells := range rows {
		row(w, cells)
	}
	fmt.Fprint(w, stoppedNote)
}

// printTransfers sets hyroute beside the libraries, and beside its other build.
func (r *record) printTransfers(w io.Writer) {
	var libraries, builds [][]string
	for _, name := range r.cases("transfer") {
		own, isOther := strings.CutSuffix(name, otherBuild)
		if !isOther {
			libraries = append(libraries, r.besideLibraries(name))
			continue
		}
		for _, s := range r.measured(result{Part: "transfer", Case: name}) {
			builds = append(builds, r.besideOther(s, own))
		}
	}
	printRows(w, []string{
		"File, MB/s", "n", "hyroute direct", "connections", "chat ms", "relay", "Trystero", "PeerJS",
		"direct to Trystero", "to PeerJS",
	}, libraries)
	printRows(w, []string{
		"File beside -other", "n", "MB/s", "other", "ratio", "chat ms", "other", "ratio", "chat p95", "other", "ratio",
	}, builds)
}

// besideLibraries is the row of one case. The libraries have no Go ends, so such a case is set beside Chromium's pages.
func (r *record) besideLibraries(name string) []string {
	title, link, _ := strings.Cut(name, "; ")
	inPages := name
	if slices.ContainsFunc(allEnds, func(e ends) bool { return e.title == title && e.native }) {
		inPages = chromiumEnds.title + "; " + link
	}
	direct := r.transferRounds("transfer", "hyroute-direct", name)
	trystero := r.transferRounds("transfer", "trystero", inPages)
	peerjs := r.transferRounds("transfer", "peerjs", inPages)
	return []string{
		name, fmt.Sprint(len(direct.rates())), direct.cell(), spread("%.0f", direct.of("connections")),
		spread("%.0f", direct.of("chat")), r.transferRounds("transfer", "hyroute-relay", name).cell(),
		trystero.cell(), peerjs.cell(), ratio(direct.rates(), trystero.rates()), ratio(direct.rates(), peerjs.rates()),
	}
}

func (r *record) besideOther(s subject, name string) []string {
	own := r.transferRounds("transfer", s.name, name)
	other := r.transferRounds("transfer", s.name, name+otherBuild)
	cells := []string{
		s.title + "; " + name, fmt.Sprint(len(own.rates())), own.cell(), other.cell(), ratio(own.rates(), other.rates()),
	}
	for _, delay := range []string{"chat", "chat p95"} {
		ours := own.of(delay)
		theirs := other.of(delay)
		cells = append(cells, spread("%.1f", ours), spread("%.1f", theirs), ratio(ours, theirs))
	}
	return cells
}

// printAllowances sets hyroute with an allowance beside each path alone.
func (r *record) printAllowances(w io.Writer) {
	var rows [][]string
	for _, name := range r.cases("allowance") {
		tcp, isGranted := strings.CutSuffix(name, granted)
		if !isGranted {
			continue
		}
		link, _, _ := strings.Cut(name, ";")
		allowed := r.transferRounds("allowance", "hyroute-direct", name)
		relay := r.transferRounds("allowance", "hyroute-relay", tcp)
		direct := r.transferRounds("allowance", "hyroute-direct", link)
		rows = append(rows, []string{
			tcp, allowed.cell(), spread("%.1f", allowed.of("moved")), relay.cell(), direct.cell(),
			ratio(allowed.rates(), relay.rates()), ratio(allowed.rates(), direct.rates()),
		})
	}
	printRows(w, []string{
		"File, MB/s", "with an allowance", "moved after s", "relay alone", "direct alone", "to relay", "to direct",
	}, rows)
}
