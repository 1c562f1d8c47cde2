package memorytest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
	"github.com/hyroute/hyroute/runtime/address"
)

const reason = "available memory (MiB) is"

// A login connects a client, and returns a request to make later. After a refusal, its error has the node's answer.
type login func(ctx context.Context, conn net.Conn, name string) (request func() error, err error)

// exchange sends bytes, and reads until the answer has the wanted text.
func exchange(conn net.Conn, send []byte, want string) error {
	_, err := conn.Write(send)
	var answer []byte
	for part := make([]byte, 512); err == nil && !bytes.Contains(answer, []byte(want)); {
		var n int
		n, err = conn.Read(part)
		answer = append(answer, part[:n]...)
		if bytes.Contains(answer, []byte(reason)) { // an AMQP server then waits for the client to close
			err = testclient.ErrRefused
		}
	}
	if err != nil {
		return fmt.Errorf("%w after %q", err, answer)
	}
	return nil
}

func loginMQTT(_ context.Context, conn net.Conn, name string) (func() error, error) {
	c := &testclient.MQTTConn{Conn: testclient.NewConn(conn), V5: true}
	answer, err := c.Login(name, testclient.CleanStart, nil)
	if err != nil {
		return nil, fmt.Errorf("%w: %q", err, answer)
	}
	return func() error {
		c.Subscribe("devices/"+name, 1)
		return errors.Join(c.Flush(), exchange(conn, nil, "\x90\x04\x00\x01\x00\x01")) // SUBACK with QoS 1
	}, nil
}

func loginSTOMP(_ context.Context, conn net.Conn, name string) (func() error, error) {
	subscribe := func() error {
		return exchange(conn, []byte("SUBSCRIBE\nid:1\nreceipt:1\ndestination:/topic/"+name+"\n\n\x00"), "RECEIPT\n")
	}
	return subscribe, exchange(conn, []byte("CONNECT\naccept-version:1.2\nhost:localhost\n\n\x00"), "CONNECTED")
}

func loginAMQP(_ context.Context, conn net.Conn, name string) (func() error, error) {
	begin := func(before []byte, channel uint16) error {
		return exchange(conn, codec.AppendFrame(before, codec.FrameAMQP, channel, &codec.Begin{}), "\x00\x53\x11")
	}
	open := codec.AppendFrame([]byte(codec.ProtocolAMQP), codec.FrameAMQP, 0, &codec.Open{ContainerID: name})
	return func() error { return begin(nil, 1) }, begin(open, 0)
}

type fields = map[string]any

func loginNative(ctx context.Context, conn net.Conn, name string) (func() error, error) {
	dial := func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	client := &http.Client{Transport: &http.Transport{DialContext: dial}}
	options := &websocket.DialOptions{Subprotocols: []string{node.Subprotocol}, HTTPClient: client}
	socket, response, err := websocket.Dial(ctx, "ws://localhost/ws", options)
	if err != nil && response != nil {
		body, _ := io.ReadAll(response.Body) // Dial has read it
		err = fmt.Errorf("%w: %s", err, body)
	}
	if err != nil {
		return nil, err
	}
	var greeting struct{ Body struct{ Nonce string } }
	if err := wsjson.Read(ctx, socket, &greeting); err != nil {
		return nil, err
	}
	key := testclient.Must(identity.New())
	url := "runtime://localhost/" + key.ID()
	answers := readAnswers(ctx, socket)
	ask := func(kind, to string, body fields) error {
		message := fields{"id": 1, "type": kind, "from": url, "to": to, "body": body}
		if err := wsjson.Write(ctx, socket, message); err != nil {
			return err
		}
		if answer := <-answers; !strings.Contains(answer, `"code":200`) {
			return fmt.Errorf("the answer is %q", answer)
		}
		return nil
	}
	register := func() error {
		entry := fields{"url": "hyperty://localhost/" + name, "runtime": url}
		return ask("create", "domain://registry.localhost", fields{"value": entry})
	}
	proof := testclient.Must(key.ProveOpen(greeting.Body.Nonce, address.MustParse(url), "localhost"))
	open := fields{"key": proof.Key, "signature": proof.Signature, "nonce": proof.Nonce, "protocol": 2}
	return register, ask("open", "mn:/session", open)
}

// readAnswers keeps reading a socket, which also answers the node's pings.
func readAnswers(ctx context.Context, socket *websocket.Conn) <-chan string {
	answers := make(chan string, 1)
	go func() {
		defer close(answers)
		for {
			kind, text, err := socket.Read(ctx)
			if err != nil {
				return
			}
			if kind == websocket.MessageText {
				answers <- string(text)
			}
		}
	}()
	return answers
}
