//go:build linux

// Pauses times single messages over real TCP, on a new socket and after pauses, beside a bare WebSocket:
//
//	go run ./pauses -trip 100ms .. OTHER_BUILT_CHECKOUT
//
// It makes the link, and run.mjs measures.
package main

import (
	"flag"
	"log"
	"os"
	"os/exec"
	"time"

	"github.com/hyroute/hyroute/bench/internal/wan"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

func main() {
	trip := flag.Duration("trip", 100*time.Millisecond, "the round trip between the client and the server")
	mbit := flag.Float64("mbit", 20, "the link's rate")
	tcp := flag.String("tcp", "", "TCP's congestion control, such as cubic; by default the system's")
	flag.Parse()
	if !lan.Inside() {
		code, err := lan.RunInside()
		check(err)
		os.Exit(code)
	}
	check(lan.Settle())
	check(exec.Command("ip", "link", "set", "lo", "up").Run())
	network, err := wan.New(1)
	check(err)
	check(network.UseCongestionControl(*tcp))
	network.Set(wan.Link{RoundTrip: 2 * *trip, Mbit: *mbit}) // the server is halfway
	arguments := []string{"pauses/run.mjs", wan.ServerIP, network.Clients[0].Name}
	command := exec.Command("node", append(arguments, flag.Args()...)...)
	command.Stdout = os.Stdout
	command.Stderr = os.Stderr
	check(command.Run())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
