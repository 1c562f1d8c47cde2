//go:build linux

// Positions measures how old the newest position of another player is, beside a bare unreliable data channel and a bare
// WebSocket. Each player has a browser of its own, and the servers are halfway between them.
//
//	go run ./positions [-players 4 -hz 60] [-firefox] [-authority]
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hyroute/hyroute/bench/internal/wan"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

var (
	playerCount = flag.Int("players", 2, "the number of pages")
	hz          = flag.Int("hz", 30, "positions a second")
	trip        = flag.Duration("trip", 60*time.Millisecond, "the round trip between two players")
	losses      = flag.String("loss", "0,2,5", "percentages of packets that are lost at random")
	duration    = flag.Duration("time", 30*time.Second, "how long ages are measured at each loss")
	subjectList = flag.String("subjects", "direct,channel,relay,websocket", "which run side by side")
	useFirefox  = flag.Bool("firefox", false, "use Firefox instead of Chromium")
	authority   = flag.Bool("authority", false, "measure the positions of a Go program beside the node instead")
)

const (
	settleTime = time.Second
	bytesTime  = 4 * time.Second
)

func main() {
	flag.Parse()
	if !lan.Inside() {
		code, err := lan.RunInside()
		check(err)
		os.Exit(code)
	}
	check(lan.Settle())
	check(exec.Command("ip", "link", "set", "lo", "up").Run())
	network, err := wan.New(*playerCount)
	check(err)
	network.Set(wan.Link{RoundTrip: *trip})
	subjects := strings.Split(*subjectList, ",")
	if *authority {
		subjects = []string{"authority"}
	}
	all := startPlayers(context.Background(), network, subjects)
	fmt.Println("| Loss | Subject | Median, ms | p95 | p99 | IP bytes for each position |\n|---|---|---|---|---|---|")
	for text := range strings.SplitSeq(*losses, ",") {
		percent, err := strconv.ParseFloat(text, 64)
		check(err)
		network.Set(wan.Link{RoundTrip: *trip, Loss: percent / 100, Random: true})
		ages := measureAges(all, subjects)
		for _, subject := range subjects {
			sorted := slices.Sorted(slices.Values(ages[subject]))
			at := func(percentile int) int { return sorted[len(sorted)*percentile/100] }
			bytes := measureBytes(all, subject, network)
			fmt.Printf("| %s%% | %s | %d | %d | %d | %.0f |\n", text, subject, at(50), at(95), at(99), bytes)
		}
	}
}

// measureAges runs the subjects together, so that a busy computer delays them alike.
func measureAges(all players, subjects []string) map[string][]int {
	all.call("play", subjects, *hz)
	from := time.Now().Add(settleTime)
	to := from.Add(*duration)
	time.Sleep(time.Until(to))
	ages := map[string][]int{}
	for _, p := range all {
		for _, subject := range subjects {
			var more []int
			check(p.Call(context.Background(), "player.ages", &more, subject, from.UnixMilli(), to.UnixMilli()))
			ages[subject] = append(ages[subject], more...)
		}
	}
	return ages
}

// measureBytes runs one subject alone, and counts all packets of the network.
func measureBytes(all players, subject string, network *wan.Network) float64 {
	all.call("play", []string{subject}, *hz)
	time.Sleep(settleTime)
	before := network.Bytes.Load()
	time.Sleep(bytesTime)
	senders := len(all) - 1
	if *authority {
		senders = 1
	}
	return float64(network.Bytes.Load()-before) / bytesTime.Seconds() / float64(*hz*len(all)*senders)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
