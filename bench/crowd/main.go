// Command crowd measures a node that has many clients. It checks every delivery. It
// needs Linux, and a limit on open files above the number of clients. All servers run on loopback.
//
//	go install github.com/centrifugal/centrifugo/v6@v6.9.1
//	go run ./crowd [-centrifugo "$(go env GOPATH)/bin/centrifugo"] [JOB/CLIENTS/EACH[/OPTION]... ...]
//
// JOB is name (no subscription), topic (the same for all), inbox (a topic for each client), rooms (of four) or logs
// (stored rooms of four, with --data). EACH is the number of topics or rooms of a client. The options are centrifugo
// and cluster, which choose the server; pause and kill, which interrupt it; and page, which adds a Chromium page.
//
// The option rate=N replaces the rare messages by N a second to each topic or room. size=N sets the size of the rooms,
// and memory keeps logs without --data. The option console measures only the console, and needs
// -hyroute ../dist/hyroute.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

var (
	hyroutePath    = flag.String("hyroute", "../bin/hyroute", "the hyroute `binary` to measure")
	centrifugoPath = flag.String("centrifugo", "", "the Centrifugo `binary`; without it, that server is left out")
	idleTime       = flag.Duration("idle", 50*time.Second, "how long idling is measured; heartbeats take 10 and 25 s")
	busyTime       = flag.Duration("busy", 10*time.Second, "how long a run with a rate lasts")
	busySize       = flag.Int("bytes", 200, "the size of a message in a run with a rate")
	rounds         = flag.Int("rounds", 10, "measured messages for each topic or room")
)

const defaultRuns = `name/15000/0 topic/15000/1 topic/15000/1/centrifugo inbox/15000/1 rooms/15000/1 logs/15000/1
	name/5000/0 topic/5000/8/page inbox/5000/8 rooms/5000/8/page logs/5000/8/page
	topic/1500/1 topic/2000/1 topic/2000/1/centrifugo topic/10000/1/pause topic/10000/1/kill
	name/2000/0/cluster topic/2000/8/cluster/page logs/2000/8/cluster
	rooms/1000/1/size=1000/rate=20 topic/1000/1/rate=20 logs/1000/1/size=1000/memory/rate=20
	rooms/1000/1/size=1000/rate=100 topic/1000/1/rate=100 logs/1000/1/size=1000/memory/rate=100
	topic/1000/1/centrifugo/rate=20 topic/1000/1/centrifugo/rate=100 logs/400/1/size=2/rate=30`

// A plan describes one run.
type plan struct {
	job           string
	clients, each int
	options       []string
	roomSize      int
	rate          int // 0 for rare messages
}

func (p plan) has(option string) bool { return slices.Contains(p.options, option) }

func (p *plan) addOption(option string) error {
	name, text, _ := strings.Cut(option, "=")
	number, _ := strconv.Atoi(text)
	switch {
	case name == "rate" && number > 0:
		p.rate = number
	case name == "size" && number > 1:
		p.roomSize = number
	case slices.Contains([]string{"centrifugo", "cluster", "memory", "pause", "kill", "page", "console"}, option):
		p.options = append(p.options, option)
	default:
		return fmt.Errorf("unknown option %q", option)
	}
	return nil
}

func readPlan(text string) (p plan, err error) {
	parts := strings.Split(text, "/")
	if len(parts) < 3 || !slices.Contains([]string{"name", "topic", "inbox", "rooms", "logs"}, parts[0]) {
		return p, errors.New("expected JOB/CLIENTS/EACH, with the job name, topic, inbox, rooms or logs")
	}
	p.job = parts[0]
	p.roomSize = defaultRoomSize
	for _, option := range parts[3:] {
		if err := p.addOption(option); err != nil {
			return p, err
		}
	}
	p.clients, _ = strconv.Atoi(parts[1])
	p.each, err = strconv.Atoi(parts[2])
	if err != nil || p.clients <= 0 || p.clients%p.roomSize != 0 || (p.each <= 0) != (p.job == "name") {
		return p, errors.New("CLIENTS must be a multiple of the size, and EACH must be 0 for the job name only")
	}
	if p.rate > 0 && (p.job == "name" || p.has("pause") || p.has("kill") || p.has("page") || p.has("console")) {
		return p, errors.New("rate needs topics or rooms, without pause, kill, page and console")
	}
	if p.has("centrifugo") && (p.job != "topic" && p.job != "inbox" || len(p.options) > 1) {
		return p, errors.New("centrifugo runs the jobs topic and inbox, without other options")
	}
	if (p.has("pause") || p.has("kill")) && (p.job != "topic" || p.each != 1 || p.has("cluster")) {
		return p, errors.New("pause and kill need one topic on a single node")
	}
	return p, nil
}

func main() {
	flag.Parse()
	var err error
	switch {
	case isUnrelated():
		err = runUnrelated(context.Background())
	case flag.NArg() == 1:
		err = runOne(flag.Arg(0))
	default:
		err = runAll(flag.Args())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "crowd:", err)
		os.Exit(1)
	}
}

// runAll gives each run a process of its own, which is quicker than closing thousands of clients.
func runAll(runs []string) (err error) {
	flags := os.Args[1 : len(os.Args)-len(runs)]
	if len(runs) == 0 {
		runs = strings.Fields(defaultRuns)
	}
	for _, text := range runs {
		child := exec.Command(os.Args[0], append(slices.Clone(flags), text)...)
		child.Stdout = os.Stdout
		child.Stderr = os.Stderr
		if failure := child.Run(); failure != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", text, failure))
		}
	}
	return err
}

func runOne(text string) error {
	fmt.Println(text)
	p, err := readPlan(text)
	if err != nil {
		return err
	}
	if *rounds < 1 || *idleTime <= 0 || *busyTime <= 0 {
		return errors.New("-rounds, -idle and -busy must be positive")
	}
	if p.has("centrifugo") && *centrifugoPath == "" {
		fmt.Println("  left out, because -centrifugo is not set")
		return nil
	}
	s := new(site)
	defer s.close()
	if err := s.start(context.Background(), p); err != nil {
		return err
	}
	return measure(context.Background(), newCrowd(p, s))
}
