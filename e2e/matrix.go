//go:build linux

package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"

	"github.com/hyroute/hyroute/e2e/lan"
)

// matrix is a case that runs across routers. Most of such a run is waiting, so its cells run side by side, each in a
// process and a sandbox of its own.
type matrix struct {
	name   string
	cells  []cell
	short  []string // the cells of a short run that names no pairs
	atOnce int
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
	slots := make(chan struct{}, m.atOnce)
	for _, c := range m.cells {
		if s.short && s.pairs == "" && !slices.Contains(m.short, c.name) {
			continue
		}
		run := func(ctx context.Context, network *lan.LAN) (line, error) {
			l := line{Case: m.name, Pair: c.name}
			if !s.cell {
				return runElsewhere(ctx, l, true)
			}
			st := emptyStage(ctx, s, network)
			st.pair = c.pair
			err := c.run(ctx, st)
			st.noteStatus()
			return st.finish(l, err)
		}
		jobs = append(jobs, job{name: m.name, pair: c.name, run: run, slots: slots})
	}
	return jobs
}

// starting is held while a cell starts its ends. Many browsers that start at once time out, and disturb running cells.
var starting sync.Mutex

// runElsewhere fills a line by running this program again for that case and pair alone.
func runElsewhere(ctx context.Context, l line, cell bool) (line, error) {
	self, err := os.Executable()
	if err != nil {
		return l, err
	}
	// Later flags override earlier ones.
	arguments := append(slices.Clone(os.Args[1:]), fmt.Sprint("-cell=", cell), "-case", l.Case, "-pair", l.Pair)
	command := exec.CommandContext(ctx, self, arguments...)
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
	var explanation tail
	command.Stderr = &explanation
	stdout, err := command.StdoutPipe()
	if err != nil {
		return l, err
	}
	printed := bufio.NewReader(stdout)
	starting.Lock()
	if err = command.Start(); err == nil && cell {
		printed.Peek(1) // the empty line of join, or the end of a cell that failed before it
	}
	starting.Unlock()
	if err != nil {
		return l, err
	}
	out, err := io.ReadAll(printed)
	err = errors.Join(err, command.Wait())
	fmt.Fprint(os.Stderr, explanation.String()) // in one piece, since other cells write too
	if unreadable := json.Unmarshal(out, &l); unreadable != nil {
		return l, errors.Join(err, fmt.Errorf("the cell printed no line: %w", unreadable))
	}
	return l, nil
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
	defer fmt.Println() // lets the next cell start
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
