//go:build linux

// Command bench measures hyroute beside what a user would pick instead, in one run: bare channels, and the libraries that
// build on them. Most subjects are two pages of one Chromium; two are native processes.
//
// README.md beside it says what each number is, and what it is not.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hyroute/hyroute/bench/internal/wan"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/chromium"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

// settings are what the command line says.
type settings struct {
	hyroute, web, folder string // paths: the command, the built web package, and the bench's own folder
	subjects, parts      string // lists
	rounds               int
	warm, blast, steady  time.Duration
	limit                time.Duration
	trips, fileMiB       int
	links                []link // empty: each part has its own
	mbit                 uint
	ends                 []ends
	out                  string

	compare, workloads string        // lists
	other              string        // a built checkout
	library            testbed.Build // of the Go ends
	turns              int
	turn               time.Duration
}

func main() {
	s := settings{library: testbed.Current()}
	var set, server, host, report string
	var port int
	flag.StringVar(&s.hyroute, "hyroute", "bin/hyroute", "the command")
	flag.StringVar(&s.web, "web", "web/dist", "the built web package")
	flag.StringVar(&s.folder, "folder", "bench", "the folder of the bench: libraries, their servers and the results")
	flag.StringVar(&set, "set", "",
		"p2p: -compare all, or with -parts, all subjects in 7 rounds. Otherwise rtt, speed and link of paths, 3 rounds")
	flag.StringVar(&s.subjects, "subjects", "", "who is measured: names with commas between, or one of "+strings.Join(groupNames(), ", "))
	flag.StringVar(&s.parts, "parts", "", "what is measured: all, or of "+strings.Join(partNames(), ", "))
	flag.IntVar(&s.rounds, "rounds", 0, "how often each is measured")
	flag.DurationVar(&s.warm, "warm", 3*time.Second,
		"length of the warm-up; -compare takes 4/3 of it for a subject's first workload and 1/3 for later ones")
	flag.DurationVar(&s.blast, "blast", 1300*time.Millisecond, "how long messages are sent for a rate")
	flag.DurationVar(&s.steady, "steady", 4*time.Second, "how long the parts link and broadcast measure")
	links := flag.String("links", "", "links to measure, each loopback or MS[/LOSS[/MBIT]]: "+
		"a round trip, a loss in percent and a rate (default: the part's own)")
	flag.UintVar(&s.mbit, "mbit", 200, "rate in Mbit/s of a link that names none; 0 is unlimited")
	ends := flag.String("ends", "chromium", "senders and receivers of the part transfer: all, or of "+endsNames())
	flag.IntVar(&s.fileMiB, "file", 128, "MiB that the parts file, transfer and allowance send")
	flag.DurationVar(&s.limit, "limit", 30*time.Second,
		"after which a transfer on a link with loss is stopped, and its rate so far taken")
	flag.IntVar(&s.trips, "trips", 20_000, "round trips in a row, timed as one")
	flag.StringVar(&s.out, "out", "", "the file that results are appended to, a line each (default: one in the folder's results/)")
	flag.StringVar(&s.compare, "compare", "", "measure in short turns: all, or of relay, direct, nodejs, go")
	flag.StringVar(&s.workloads, "workloads", "", "with -compare, only these: "+strings.Join(all, ", "))
	flag.StringVar(&s.other, "other", "", "a built `checkout` to compare with, for -compare and the part transfer")
	flag.IntVar(&s.turns, "turns", 10, "with -compare: the turns of each subject in a round")
	flag.DurationVar(&s.turn, "turn", 80*time.Millisecond, "with -compare: the length of a turn")
	flag.StringVar(&report, "report", "", "measure nothing: print the tables of such a file")
	flag.StringVar(&server, "server", "", "for the bench's own use: be this server")
	flag.StringVar(&host, "host", loopback, "for the bench's own use: the server's IP address")
	flag.IntVar(&port, "port", 0, "for the bench's own use: where the server listens")
	flag.Parse()
	s.fill(set)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var badLinks, badEnds error
	s.links, badLinks = parseLinks(*links, float64(s.mbit))
	s.ends, badEnds = pickEnds(*ends)
	err := errors.Join(badLinks, badEnds)
	switch {
	case err != nil:
	case s.compare != "" && (s.rounds < 2 || s.turns < 1):
		err = errors.New("-compare needs two rounds or more for an interval, and a turn in each")
	case set != "" && set != "p2p":
		err = fmt.Errorf("there is no set %q: there is p2p", set)
	case server != "":
		err = serve(ctx, server, host, port)
	case report != "":
		err = printFile(os.Stdout, report)
	case !lan.Inside():
		var code int
		if code, err = lan.RunInside(); err == nil {
			os.Exit(code)
		}
	case s.compare != "":
		err = compare(ctx, s, os.Stdout)
	default:
		err = run(ctx, s)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// fill sets what was not said.
func (s *settings) fill(set string) {
	said := settings{subjects: "paths", parts: "rtt,speed,link", rounds: 3}
	if set == "p2p" && s.parts == "" {
		s.compare = cmp.Or(s.compare, "relay,direct,nodejs,go")
	}
	if s.compare != "" {
		said = settings{rounds: 6}
	} else if set == "p2p" {
		said = settings{subjects: "all", parts: "all", rounds: 7}
	}
	s.subjects, s.parts, s.rounds = cmp.Or(s.subjects, said.subjects), cmp.Or(s.parts, said.parts), cmp.Or(s.rounds, said.rounds)
}

// ofOther returns the settings that take hyroute from the checkout that -other names.
func (s settings) ofOther() (settings, error) {
	root, err := filepath.Abs(s.other)
	if err == nil {
		root, err = filepath.EvalSymlinks(root) // the go command ignores an overlay whose paths lead through a link
	}
	s.library = testbed.Build{Name: "other", Root: root}
	s.hyroute = s.library.Path("bin/hyroute")
	s.web = s.library.Path("web/dist")
	return s, err
}

// run measures every subject round by round, so that a change of the machine's mood meets all of them, and prints the tables.
func run(ctx context.Context, s settings) (err error) {
	who, err := pickSubjects(s.subjects)
	if err != nil {
		return err
	}
	what, err := pickParts(s.parts)
	if err != nil {
		return err
	}
	if err := s.ready(who, what); err != nil {
		return err
	}
	if s.other != "" && s.parts != "transfer" {
		return errors.New("-other needs -compare or -parts transfer")
	}
	if err := settle(); err != nil {
		return err
	}
	record, err := newRecord(s)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, record.close()) }()
	site, err := newSite(s)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, site.close()) }()
	b := &bench{settings: s, site: site, record: record}
	if slices.ContainsFunc(what, func(p part) bool { return p.distant }) {
		b.network, err = wan.New(2)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, b.network.Close()) }()
		if err := site.listenAt(b.network.Clients); err != nil {
			return err
		}
	}
	if s.other != "" {
		b.other, err = b.newOther()
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, b.other.site.close()) }()
	}
	record.add(result{Part: "about", Text: about()})
	for round := 1; round <= s.rounds; round++ {
		if err := b.round(ctx, round, who, what); err != nil {
			return err
		}
	}
	record.print(os.Stdout)
	return record.failed()
}

// ready says whether the libraries are installed, where some are needed.
func (s settings) ready(who []subject, what []part) error {
	outside := slices.ContainsFunc(who, func(s subject) bool { return s.outside })
	bundled := slices.ContainsFunc(what, func(p part) bool { return p.bundled })
	if _, err := os.Stat(filepath.Join(s.folder, "dist", "cold")); (outside || bundled) && err != nil {
		return errors.New("the libraries are not there: `make bench BENCH=p2p` installs them")
	}
	return nil
}

// settle makes the sandbox a machine with one network interface, whose default route leads nowhere: browsers gather addresses
// for peer connections only where there is such a route.
func settle() error {
	if err := lan.Settle(); err != nil {
		return err
	}
	network, err := lan.New("away")
	if err != nil {
		return err
	}
	route := exec.Command("ip", "route", "add", "default", "via", network.Ends()[0].IP)
	if out, err := route.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", route, err, out)
	}
	return nil
}

// about says what the figures were taken on.
func about() string {
	said := fmt.Sprintf("%s, %d cores, %s", time.Now().UTC().Format(time.RFC3339), runtime.NumCPU(), runtime.Version())
	if program, err := chromium.Find(); err == nil {
		if version, err := exec.Command(program, "--version").Output(); err == nil {
			said += ", " + strings.Join(strings.Fields(string(version))[:2], " ")
		}
	}
	if load, err := os.ReadFile("/proc/loadavg"); err == nil {
		said += ", load before the run " + strings.Fields(string(load))[0]
	}
	return said
}

// newRecord opens the file of results.
func newRecord(s settings) (*record, error) {
	name := s.out
	if name == "" {
		name = filepath.Join(s.folder, "results", time.Now().UTC().Format("2006-01-02T150405")+".jsonl")
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err != nil {
		return nil, err
	}
	fmt.Fprintln(os.Stderr, "results go to", name)
	return &record{file: file}, nil
}
