package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/bench/internal/servers"
	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/process"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
)

const secret = "a-secret-that-only-this-benchmark-uses"

// A subscriber is a kind of WebSocket client of the topic.
type subscriber string

const (
	none  subscriber = "none"
	plain subscriber = "plain" // acknowledges nothing: STOMP for hyroute
	// acknowledging is hyroute's Go client, which also has an encrypted session. Centrifugo's subscriber stays plain.
	acknowledging subscriber = "acknowledging"
)

// A subject is a server, and how to publish to it. Both real ones check a credential and keep nothing on disk.
type subject struct {
	*process.Process
	name      string
	request   []byte
	success   string // what a good response has once for each publication
	subscribe func(kind subscriber, received *atomic.Int64) (stop func(), err error)
}

func post(path, header, body string) []byte {
	return fmt.Appendf(nil, "POST %s HTTP/1.1\r\nHost: localhost\r\n%sContent-Type: application/json\r\n"+
		"Content-Length: %d\r\n\r\n%s", path, header, len(body), body)
}

func batchOf(member, publication string) string {
	return fmt.Sprintf(`{%q:[%s]}`, member, strings.Join(slices.Repeat([]string{publication}, *batch), ","))
}

func startHyroute() (*subject, error) {
	right := destinations.Right{Pattern: "news", Send: true, Consume: true, CreateAddress: true}
	token, err := auth.Token{
		User: "backend", Expires: time.Now().Add(24 * time.Hour), Rights: []destinations.Right{right},
	}.Sign([]byte(secret))
	if err != nil {
		return nil, err
	}
	node, err := servers.Hyroute(*hyroutePath, "api: true\nauth: {jwt: {secret: "+secret+"}}")
	if err != nil {
		return nil, err
	}
	subscribe := func(kind subscriber, received *atomic.Int64) (func(), error) {
		if kind == plain {
			return subscribeSTOMP(node.HTTP, token, received)
		}
		ctx := context.Background()
		me, err := host.Connect(ctx, node.HTTP, host.Options{Token: token, Domain: "localhost", NoDirect: true})
		if err != nil {
			return nil, err
		}
		_, err = me.Topic("news").Subscribe(ctx, func(*host.Delivered) error {
			received.Add(1)
			return nil
		})
		return func() { me.Close() }, err
	}
	request := post("/api/v1/topics/news", "Authorization: Bearer "+token+"\r\n", payload)
	if *batch > 1 {
		messages := batchOf("messages", `{"topic":"news","value":`+payload+`}`)
		request = post("/api/v1/batch", "Authorization: Bearer "+token+"\r\n", messages)
	}
	return &subject{&node.Process, "hyroute", request, `"at":`, subscribe}, nil
}

func startEmpty() (*subject, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	at, err := servers.FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	p := &process.Process{Args: []string{self, "-serve-empty", at[0]}, Ports: at}
	return &subject{Process: p, name: "empty handler", request: post("/", "", strings.Repeat(payload, *batch))}, p.Start()
}

// By default Centrifugo disconnects a subscriber that is 1 MiB behind, which one round of batches can cause.
const centrifugoSettings = `"http_api": {"key": "` + secret + `"},
	"client": {"insecure": true, "queue_max_size": 67108864}`

func startCentrifugo() (*subject, error) {
	server, err := servers.Centrifugo(*centrifugoPath, centrifugoSettings)
	if err != nil {
		return nil, err
	}
	subscribe := func(_ subscriber, count *atomic.Int64) (func(), error) {
		return subscribeCentrifugo(server.HTTP, count)
	}
	key, publication := "X-API-Key: "+secret+"\r\n", `{"channel":"news","data":`+payload+`}`
	request, success := post("/api/publish", key, publication), `{"result":`
	if *batch > 1 {
		request, success = post("/api/batch", key, batchOf("commands", `{"publish":`+publication+`}`)), `{"publish":`
	}
	return &subject{&server.Process, "Centrifugo", request, success, subscribe}, nil
}

// subscribeCentrifugo speaks its JSON protocol, in which a WebSocket message has one or more lines.
func subscribeCentrifugo(at string, received *atomic.Int64) (stop func(), err error) {
	commands := []string{`{"id":1,"connect":{}}`, `{"id":2,"subscribe":{"channel":"news"}}`}
	return listen("ws://"+at+"/connection/websocket", commands, func(conn *websocket.Conn, message []byte) {
		for line := range bytes.SplitSeq(message, []byte("\n")) {
			if string(line) == "{}" { // a ping
				_ = conn.Write(context.Background(), websocket.MessageText, line) // the next read fails too
			} else if bytes.HasPrefix(line, []byte(`{"push":`)) {
				received.Add(1)
			}
		}
	})
}

func subscribeSTOMP(at, token string, received *atomic.Int64) (stop func(), err error) {
	commands := []string{
		"CONNECT\naccept-version:1.2\nhost:localhost\npasscode:" + token + "\n\n\x00",
		"SUBSCRIBE\nid:1\ndestination:/topic/news\nreceipt:1\n\n\x00",
	}
	return listen("ws://"+at+"/ws/v12.stomp", commands, func(_ *websocket.Conn, message []byte) {
		if bytes.HasPrefix(message, []byte("MESSAGE\n")) {
			received.Add(1)
		}
	})
}

// listen sends commands, each of which gets one reply, and then passes all messages to take.
func listen(url string, commands []string, take func(*websocket.Conn, []byte)) (stop func(), err error) {
	ctx := context.Background()
	conn, _, err := websocket.Dial(ctx, url, nil)
	if err != nil {
		return nil, err
	}
	conn.SetReadLimit(-1)
	for _, command := range commands {
		if err := conn.Write(ctx, websocket.MessageText, []byte(command)); err != nil {
			return nil, err
		}
		if _, reply, err := conn.Read(ctx); err != nil || bytes.Contains(bytes.ToLower(reply), []byte("error")) {
			return nil, fmt.Errorf("the reply is %q, and the error %v", reply, err)
		}
	}
	go func() {
		for _, message, err := conn.Read(ctx); err == nil; _, message, err = conn.Read(ctx) {
			take(conn, message)
		}
	}()
	return func() { conn.CloseNow() }, nil
}
