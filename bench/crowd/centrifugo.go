package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/coder/websocket"
)

func connectToCentrifugo(ctx context.Context, c *crowd) error {
	at := c.site.addresses[0]
	api := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: parallelism}}
	publish := func(channel, text string) error {
		body := strings.NewReader(fmt.Sprintf(`{"channel":%q,"data":%q}`, channel, text))
		response, err := api.Post("http://"+at+"/api/publish", "application/json", body)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		_, err = io.Copy(io.Discard, response.Body)
		return err
	}
	for index := range c.each { // subscribers that create a channel's history together get different epochs
		name, _ := c.channel(0, index)
		if err := publish(name, "0"); err != nil {
			return err
		}
	}
	return inParallel(c.clients, func(i int) error {
		dialer := &http.Client{Transport: &http.Transport{DialContext: c.sockets.dial}}
		socket, _, err := websocket.Dial(ctx, "ws://"+at+"/connection/websocket", &websocket.DialOptions{HTTPClient: dialer})
		if err != nil {
			return err
		}
		socket.SetReadLimit(-1) // a frame can hold many publications
		commands := []string{`{"id":1,"connect":{}}`}
		receivers := map[string]*receiver{}
		for index := range c.each {
			name, first := c.channel(i, index)
			commands = append(commands, fmt.Sprintf(`{"id":%d,"subscribe":{"channel":%q}}`, index+2, name))
			receivers[name] = c.addReceiver(new(atomic.Bool))
			if first {
				c.addSender(func(text string) error { return publish(name, text) })
			}
		}
		for _, command := range commands {
			if err := socket.Write(ctx, websocket.MessageText, []byte(command)); err != nil {
				return err
			}
			if err := readUntilAnswer(ctx, socket, receivers); err != nil {
				return fmt.Errorf("%s: %w", command, err)
			}
		}
		go func() { c.fail(readUntilAnswer(ctx, socket, receivers)) }()
		return nil
	})
}

// readUntilAnswer passes on publications and answers pings, until a command is answered or the socket fails.
func readUntilAnswer(ctx context.Context, socket *websocket.Conn, receivers map[string]*receiver) error {
	for answered := false; !answered; {
		_, data, err := socket.Read(ctx)
		if err != nil {
			return err
		}
		for line := range strings.SplitSeq(string(data), "\n") {
			var reply struct {
				ID    int
				Error json.RawMessage
				Push  struct {
					Channel     string
					Pub         struct{ Data string }
					Unsubscribe json.RawMessage
				}
			}
			if line == "{}" {
				err = socket.Write(ctx, websocket.MessageText, []byte(line))
			} else {
				err = json.Unmarshal([]byte(line), &reply)
			}
			if err != nil {
				return err
			}
			if reply.Error != nil || reply.Push.Unsubscribe != nil {
				return fmt.Errorf("the server has refused or ended a subscription: %s", line)
			}
			answered = answered || reply.ID != 0
			if r := receivers[reply.Push.Channel]; r != nil {
				r.receive(reply.Push.Pub.Data)
			}
		}
	}
	return nil
}
