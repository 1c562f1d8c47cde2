//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/hyroute/hyroute/internal/testbed/lan"
)

// matrix is a case that runs across routers. Most of such a run is waiting, so its cells run side by side.
type matrix struct {
	name   string
	cells  []cell
	short  []string // the cells of a short run that names no pairs
	atOnce int      // in a full run
}

// cell produces one line of a matrix.
type cell struct {
	name string // printed as the line's pair
	pair pair
	run  func(context.Context, *stage) error // makes the network and starts the node and the ends
}

// matrices, like cases, may be appended to by the init function of a case's file.
var matrices []matrix

func (m matrix) jobs(s settings) (jobs []job) {
	for _, c := range m.cells {
		if s.short && s.pairs == "" && !slices.Contains(m.short, c.name) {
			continue
		}
		run := func(ctx context.Context) (line, error) {
			st := emptyStage(ctx, s, new(lan.LAN))
			st.routed = true
			st.pair = c.pair
			err := c.run(ctx, st)
			st.noteStatus()
			return st.finish(line{Case: m.name, Pair: c.name}, err)
		}
		jobs = append(jobs, job{name: m.name, pair: c.name, demand: waiting.with(c.pair), atOnce: m.atOnce, run: run})
	}
	return jobs
}

// noteStatus adds what each end reported about its node to the notes.
func (st *stage) noteStatus() {
	for _, s := range st.sides() {
		for _, e := range s.news.of(eventNode) {
			fmt.Fprintf(&st.notes, "%8.3f s  %s's node is %s %s\n", e.at.Sub(st.begun).Seconds(), s.name, e.Text, e.Reason)
		}
	}
}

// servePublicly starts the node of a stage on an Internet.
func (st *stage) servePublicly(ctx context.Context, secure bool, arguments ...string) (err error) {
	st.origin = origin{host: lan.NodeName}
	if secure {
		if st.origin.tls, err = newCertificate(lan.NodeName); err != nil {
			return err
		}
		arguments = append(arguments, "--tls-cert", st.origin.tls.file, "--tls-key", st.origin.tls.keyFile)
	}
	st.node = st.newServer(":"+nodePort, append(arguments, "--domain", lan.NodeName)...)
	return st.node.start(ctx)
}

// join starts an end behind each router, and connects both to the node.
func (st *stage) join(ctx context.Context, a, b *lan.Router) error {
	ctx, stop := context.WithTimeout(ctx, 2*patience)
	defer stop()
	first, err := a.Host("a")
	if err != nil {
		return err
	}
	second, err := b.Host("b")
	if err != nil {
		return err
	}
	st.places = []*lan.End{first, second}
	if err := st.enter(ctx, nil); err != nil {
		return err
	}
	return st.connect(ctx)
}
