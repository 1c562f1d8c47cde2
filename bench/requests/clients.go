//go:build linux

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/coder/websocket"
	"github.com/nats-io/nats.go"

	"github.com/hyroute/hyroute/host"
)

// A client makes one request at a time to the backend, and returns the answer.
type client func(ctx context.Context, text string) (answer string, err error)

// connect starts a client that lasts until the process ends.
func connect(ctx context.Context, at target, frames *frameCounter) (client, error) {
	switch at.Protocol {
	case viaNATS:
		return connectNATS(at, frames)
	case viaSocketIO:
		return connectSocketIO(ctx, at, frames)
	}
	return connectHyroute(ctx, at, frames)
}

func connectHyroute(ctx context.Context, at target, frames *frameCounter) (client, error) {
	me, err := host.Connect(ctx, "ws://"+at.Address+"/ws", host.Options{
		Domain: "localhost", NoDirect: !at.WebRTC, Loopback: true, Dial: frames.DialContext,
	})
	if err != nil {
		return nil, err
	}
	ask := func(ctx context.Context, text string) (string, error) {
		answer, err := me.Request(ctx, "hyperty://localhost/"+backendName, text)
		if err != nil {
			return "", err
		}
		return answer.Text(), nil
	}
	if at.Queue {
		ask = func(ctx context.Context, text string) (string, error) {
			answer, err := me.Queue(backendName).Request(ctx, text)
			if err != nil {
				return "", err
			}
			return answer.Text(), nil
		}
	}
	return ask, me.Ready(ctx)
}

func connectNATS(at target, frames *frameCounter) (client, error) {
	connection, err := nats.Connect("ws://"+at.Address, nats.SetCustomDialer(frames), nats.Timeout(requestTimeout))
	ask := func(ctx context.Context, text string) (string, error) {
		answer, err := connection.RequestWithContext(ctx, backendName, []byte(text))
		if err != nil {
			return "", err
		}
		return string(answer.Data), nil
	}
	return ask, err
}

// The beginnings of the Engine.IO and Socket.IO packets that a client needs.
const (
	ioOpen    = "0"
	ioPing    = "2"
	ioPong    = "3"
	ioConnect = "40"
	ioEvent   = "42"
	ioAck     = "43"
)

// A socketIOClient is as much of Socket.IO's client as acknowledged events need.
type socketIOClient struct {
	socket    *websocket.Conn
	connected chan struct{}
	acks      chan string // the packets without their type; closed when the socket ends
	lastID    int
}

func connectSocketIO(ctx context.Context, at target, frames *frameCounter) (client, error) {
	url := "ws://" + at.Address + "/socket.io/?EIO=4&transport=websocket"
	httpClient := &http.Client{Transport: &http.Transport{DialContext: frames.DialContext}}
	socket, _, err := websocket.Dial(ctx, url, &websocket.DialOptions{HTTPClient: httpClient})
	if err != nil {
		return nil, err
	}
	c := &socketIOClient{socket: socket, connected: make(chan struct{}), acks: make(chan string, 1)}
	go c.read()
	select {
	case <-c.connected:
		return c.ask, nil
	case <-c.acks:
		return nil, fmt.Errorf("%s has closed the connection", url)
	}
}

// read handles packets until the socket ends. A failed write needs no handling, because the next read fails too.
func (c *socketIOClient) read() {
	defer close(c.acks)
	ctx := context.Background()
	for {
		_, data, err := c.socket.Read(ctx)
		if err != nil {
			return
		}
		switch packet := string(data); {
		case strings.HasPrefix(packet, ioOpen):
			c.write(ctx, ioConnect)
		case packet == ioPing:
			c.write(ctx, ioPong)
		case strings.HasPrefix(packet, ioConnect):
			close(c.connected)
		case strings.HasPrefix(packet, ioAck):
			c.acks <- packet[len(ioAck):]
		}
	}
}

func (c *socketIOClient) write(ctx context.Context, packet string) error {
	return c.socket.Write(ctx, websocket.MessageText, []byte(packet))
}

func (c *socketIOClient) ask(ctx context.Context, text string) (string, error) {
	c.lastID++
	if err := c.write(ctx, fmt.Sprintf(`%s%d["ask",%q]`, ioEvent, c.lastID, text)); err != nil {
		return "", err
	}
	select {
	case ack := <-c.acks:
		var arguments [1]string
		err := json.Unmarshal([]byte(strings.TrimPrefix(ack, fmt.Sprint(c.lastID))), &arguments)
		return arguments[0], err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}
