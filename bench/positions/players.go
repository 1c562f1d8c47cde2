//go:build linux

package main

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"time"

	"github.com/hyroute/hyroute/bench/internal/relay"
	"github.com/hyroute/hyroute/bench/internal/wan"
	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/chromium"
	"github.com/hyroute/hyroute/internal/testbed/firefox"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

const (
	nodeAddress  = wan.ServerIP + ":8080"
	relayAddress = wan.ServerIP + ":8081"
	siteAddress  = "127.0.0.1:8082" // at each player, where the page counts as secure
	nodeURL      = "ws://" + nodeAddress + "/ws"
)

// A player is a tab with player.js.
type player interface {
	Open(ctx context.Context, url string) error
	Call(ctx context.Context, function string, result any, arguments ...any) error
}

type players []player

func (all players) call(function string, arguments ...any) {
	for _, p := range all {
		check(p.Call(context.Background(), "player."+function, nil, arguments...))
	}
}

// startPlayers returns when positions flow on the intended paths. The processes end with the sandbox.
func startPlayers(ctx context.Context, network *wan.Network, subjects []string) (all players) {
	check(exec.Command("../bin/hyroute", "serve", "--no-web", "--memory", "--anonymous", "--listen", nodeAddress).Start())
	go func() { check(relay.Serve(ctx, relayAddress)) }()
	check(lan.Listening(ctx, nodeAddress))
	for index, client := range network.Clients {
		p := startBrowser(ctx, client)
		serveSite(client)
		check(p.Open(ctx, "http://"+siteAddress+"/page/"))
		check(p.Call(ctx, "player.open", nil, index, subjects, nodeURL, "ws://"+relayAddress))
		for otherIndex, other := range all {
			var offer, answer any
			check(p.Call(ctx, "player.describe", &offer, otherIndex))
			check(other.Call(ctx, "player.describe", &answer, index, offer))
			check(p.Call(ctx, "player.describe", nil, otherIndex, answer))
		}
		all = append(all, p)
	}
	senders := len(all) - 1
	if *authority {
		senders = 1
		go runAuthority(ctx)
	}
	all.call("play", subjects, *hz)
	all.call("awaitSenders", subjects, senders)
	return all
}

func serveSite(client *lan.End) {
	listener, err := client.Listen(siteAddress)
	check(err)
	mux := http.NewServeMux()
	mux.Handle("/", http.FileServer(http.Dir("../web/dist")))
	mux.Handle("/page/", http.StripPrefix("/page", http.FileServer(http.Dir("positions"))))
	go func() { check(http.Serve(listener, mux)) }()
}

func startBrowser(ctx context.Context, client *lan.End) player {
	if *useFirefox {
		browser := must(firefox.Start(ctx, client.Dial, client.Command(ctx, must(firefox.Find()))))
		return must(browser.NewPage(ctx, os.Stderr))
	}
	browser := must(chromium.Start(client.Command(ctx, must(chromium.Find()))))
	return must(browser.NewPage(ctx, os.Stderr))
}

func runAuthority(ctx context.Context) {
	me := must(host.Connect(ctx, nodeURL, host.Options{}))
	room := must(me.Join(ctx, "authority", host.JoinOptions{}))
	for range time.Tick(time.Second / time.Duration(*hz)) {
		position := map[string]any{"x": 123.45, "y": 678.91, "from": 0, "at": time.Now().UnixMilli()}
		check(room.Broadcast(ctx, host.Unordered{Key: "position", Value: position}))
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
