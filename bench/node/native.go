package main

import (
	"context"
	"fmt"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/hyroute/hyroute/bench/internal/servers"
	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

const domain = "localhost"

func nodeURL(s *servers.Server) string { return "ws://" + s.HTTP + "/ws" }

// connectRuntime connects the real Go client.
func connectRuntime(s *servers.Server, name string) (*host.Runtime, error) {
	options := host.Options{Name: name, Domain: domain, NoDirect: true, Listener: func(*host.Message) {}}
	return host.Connect(context.Background(), nodeURL(s), options)
}

// nativeClient speaks the node's JSON protocol without a runtime behind it.
type nativeClient struct {
	ws      *websocket.Conn
	runtime string
}

type object = map[string]any

type nodeMessage struct {
	Type string
	Body struct {
		Code        int
		Nonce, Desc string
	}
}

// dialNative opens a session with a new key.
func dialNative(s *servers.Server) (*nativeClient, error) {
	ctx, cancel := context.WithTimeout(context.Background(), ioTimeout)
	defer cancel()
	ws, _, err := websocket.Dial(ctx, nodeURL(s), &websocket.DialOptions{Subprotocols: []string{"hyroute.1"}})
	if err != nil {
		return nil, err
	}
	c := &nativeClient{ws: ws}
	if err := c.open(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *nativeClient) open(ctx context.Context) error {
	var handshake nodeMessage
	if err := wsjson.Read(ctx, c.ws, &handshake); err != nil {
		return err
	}
	key, err := identity.New()
	if err != nil {
		return err
	}
	url, err := key.RuntimeURL(domain)
	if err != nil {
		return err
	}
	proof, err := key.ProveOpen(handshake.Body.Nonce, url, domain)
	if err != nil {
		return err
	}
	c.runtime = url.String()
	return c.request("open", "mn:/session", object{
		"key": proof.Key, "signature": proof.Signature, "nonce": proof.Nonce, "heartbeat": true, "protocol": 2,
	})
}

// register creates a registry entry. The descriptor makes it larger.
func (c *nativeClient) register(name, descriptor string) error {
	entry := object{
		"url": "hyperty://" + domain + "/" + name, "runtime": c.runtime, "status": "live", "expires": 3600, "sessions": 1,
	}
	if descriptor != "" {
		entry["descriptor"] = descriptor
	}
	return c.request("create", "domain://registry."+domain, object{"value": entry})
}

func (c *nativeClient) request(kind, to string, body object) error {
	ctx, cancel := context.WithTimeout(context.Background(), ioTimeout)
	defer cancel()
	err := wsjson.Write(ctx, c.ws, object{"id": 1, "type": kind, "from": c.runtime, "to": to, "body": body})
	var answer nodeMessage
	for err == nil && answer.Type != "response" {
		err = wsjson.Read(ctx, c.ws, &answer)
	}
	if err == nil && answer.Body.Code != 200 {
		return fmt.Errorf("%w: %d %s", testclient.ErrRefused, answer.Body.Code, answer.Body.Desc)
	}
	return err
}

// idle answers pings until the connection ends.
func (c *nativeClient) idle() {
	for {
		if _, _, err := c.ws.Read(context.Background()); err != nil {
			return
		}
	}
}

func (c *nativeClient) Close() error { return c.ws.CloseNow() }
