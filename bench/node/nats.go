package main

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/coder/websocket"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nkeys"

	"github.com/hyroute/hyroute/bench/internal/servers"
	"github.com/hyroute/hyroute/internal/testbed/process"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

func startNATS() (*servers.Server, error) { return startNATSWith("") }

// startNATSWith runs the embedded nats-server in a second copy of this program, where it can be measured alone.
func startNATSWith(settings string) (*servers.Server, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	at, err := servers.FreeAddresses(2)
	if err != nil {
		return nil, err
	}
	config := fmt.Sprintf("listen: %q\nwebsocket {listen: %q, no_tls: true}\n%s", at[0], at[1], settings)
	s := &servers.Server{NATS: at[0], HTTP: at[1], Process: process.Process{
		Args: []string{self, "-serve-nats", "nats.conf"}, Files: map[string]string{"nats.conf": config}, Ports: at,
	}}
	return s, s.Start()
}

func serveNATS(configFile string) error {
	options, err := server.ProcessConfigFile(configFile)
	if err != nil {
		return err
	}
	s, err := server.NewServer(options)
	if err != nil {
		return err
	}
	s.Start()
	s.WaitForShutdown()
	return nil
}

// natsClient speaks the NATS protocol. Bodies must not look like its commands.
type natsClient struct{ testclient.Conn }

const natsConnect = `CONNECT {"verbose":false}` + "\r\n"

var natsSubject = strings.NewReplacer("/", ".", "+", "*", "#", ">")

func dialNATS(s *servers.Server, _ string) (client, error) {
	conn, err := dialTCP(s.NATS)
	conn.Out = []byte(natsConnect)
	return &natsClient{conn}, err
}

func dialNATSWebSocket(s *servers.Server, _ string) (client, error) {
	c, err := openNATSWebSocket(s)
	if err != nil {
		return nil, err
	}
	c.Out = []byte(natsConnect)
	return c, nil
}

// dialSignedNATS logs in by signing the server's nonce.
func dialSignedNATS(s *servers.Server, key nkeys.KeyPair) (client, error) {
	c, err := openNATSWebSocket(s)
	if err != nil {
		return nil, err
	}
	if err := c.signIn(key); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func openNATSWebSocket(s *servers.Server) (*natsClient, error) {
	ws, _, err := websocket.Dial(context.Background(), "ws://"+s.HTTP, nil)
	if err != nil {
		return nil, err
	}
	return &natsClient{buffered(websocket.NetConn(context.Background(), ws, websocket.MessageBinary))}, nil
}

func (c *natsClient) signIn(key nkeys.KeyPair) error {
	if err := c.SetDeadline(time.Now().Add(ioTimeout)); err != nil {
		return err
	}
	line, err := c.In.ReadString('\n')
	if err != nil {
		return err
	}
	var info struct{ Nonce string }
	if err := json.Unmarshal([]byte(strings.TrimPrefix(line, "INFO ")), &info); err != nil {
		return err
	}
	if info.Nonce == "" {
		return fmt.Errorf("the server asks for no signature: %s", line)
	}
	public, err := key.PublicKey()
	if err != nil {
		return err
	}
	signature, err := key.Sign([]byte(info.Nonce))
	if err != nil {
		return err
	}
	encoded := base64.RawURLEncoding.EncodeToString(signature)
	c.Out = fmt.Appendf(c.Out, `CONNECT {"verbose":false,"nkey":%q,"sig":%q}`+"\r\n", public, encoded)
	return nil
}

func (c *natsClient) subscribe(filter string) {
	c.Out = fmt.Appendf(c.Out, "SUB %s %s\r\n", natsSubject.Replace(filter), filter)
}

func (c *natsClient) unsubscribe(filter string) { c.Out = fmt.Appendf(c.Out, "UNSUB %s\r\n", filter) }

func (c *natsClient) publish(topic string, body []byte) {
	c.Out = fmt.Appendf(c.Out, "PUB %s %d\r\n%s\r\n", natsSubject.Replace(topic), len(body), body)
}

func (c *natsClient) roundTrip() (messages int, err error) {
	c.Out = append(c.Out, "PING\r\n"...)
	for err = c.Flush(); err == nil; {
		var line string
		switch line, err = c.In.ReadString('\n'); {
		case strings.HasPrefix(line, "PONG"):
			return messages, nil
		case strings.HasPrefix(line, "PING"):
			c.Out = append(c.Out, "PONG\r\n"...)
		case strings.HasPrefix(line, "MSG"):
			messages++
		case strings.HasPrefix(line, "-ERR"):
			err = errors.New(line)
		}
	}
	return messages, err
}
