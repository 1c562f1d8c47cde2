package main

import (
	"bytes"
	"context"
	"fmt"
	"strconv"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/bench/internal/servers"
)

// The channel has presence, and a history from which subscribers recover. As on an open hyroute node, clients need no
// token, and may fall 32 MiB behind. The sender's pong waits behind a whole burst, so it gets more time.
const centrifugoSettings = `
	"client": {"insecure": true, "queue_max_size": 33554432, "pong_timeout": "20s"},
	"channel": {"without_namespace": {
		"presence": true, "history_size": 300, "history_ttl": "60s", "force_recovery": true
	}}`

// gatherCentrifugo starts Centrifugo, and subscribes all members to one channel. The sender gets its own messages too.
func gatherCentrifugo(size int) (*crowd, error) {
	server, err := servers.Centrifugo(*centrifugoPath, centrifugoSettings)
	if err != nil {
		return nil, err
	}
	c := newCrowd(&server.Process, size)
	for i := range size {
		member, err := joinCentrifugo(c, server.HTTP, i+1)
		if err != nil {
			c.close()
			return nil, fmt.Errorf("member %d of Centrifugo: %w", i+1, err)
		}
		if i == 0 {
			c.send = member.publish
		}
		go func() { c.check(member.listen()) }()
	}
	return c, nil
}

// A centrifugoMember speaks Centrifugo's JSON protocol, in which a WebSocket message has one or more lines.
type centrifugoMember struct {
	crowd    *crowd
	conn     *websocket.Conn
	commands int
	received uint64
}

// joinCentrifugo subscribes the nth member. The replies must show that recovery and presence are on.
func joinCentrifugo(c *crowd, address string, n int) (*centrifugoMember, error) {
	conn, _, err := websocket.Dial(c.ctx, "ws://"+address+"/connection/websocket", nil)
	if err != nil {
		return nil, err
	}
	conn.SetReadLimit(-1)
	context.AfterFunc(c.ctx, func() { conn.CloseNow() })
	m := &centrifugoMember{crowd: c, conn: conn}
	for _, step := range []struct{ command, wanted string }{
		{`"connect":{}`, `"client":`},
		{`"subscribe":{"channel":"crowd"}`, `"recoverable":true`},
		{`"presence_stats":{"channel":"crowd"}`, fmt.Sprintf(`"num_clients":%d,`, n)},
	} {
		if err := m.command(step.command); err != nil {
			return nil, err
		}
		_, reply, err := conn.Read(c.ctx)
		if err != nil {
			return nil, err
		}
		if !bytes.Contains(reply, []byte(step.wanted)) {
			return nil, fmt.Errorf("the reply to %s lacks %s: %s", step.command, step.wanted, reply)
		}
	}
	return m, nil
}

func (m *centrifugoMember) command(text string) error {
	m.commands++
	return m.write(fmt.Appendf(nil, `{"id":%d,%s}`, m.commands, text))
}

func (m *centrifugoMember) write(line []byte) error {
	return m.conn.Write(context.Background(), websocket.MessageText, line)
}

// The data of a publication is a JSON string: its number in so many digits, and then spaces.
const numberDigits = 10

// publish does not wait for the reply, so that a burst is pipelined as hyroute's is.
func (m *centrifugoMember) publish(number uint64) error {
	const padding = messageSize - numberDigits - len(`""`)
	return m.command(fmt.Sprintf(`"publish":{"channel":"crowd","data":"%0*d%*s"}`, numberDigits, number, padding, ""))
}

// listen reads until the connection ends.
func (m *centrifugoMember) listen() error {
	for {
		_, message, err := m.conn.Read(context.Background())
		if err != nil {
			return err
		}
		for line := range bytes.SplitSeq(message, []byte("\n")) {
			if err := m.handle(line); err != nil {
				return err
			}
		}
	}
}

func (m *centrifugoMember) handle(line []byte) error {
	_, data, isPublication := bytes.Cut(line, []byte(`"data":"`))
	switch {
	case isPublication && len(data) >= numberDigits:
		number, err := strconv.ParseUint(string(data[:numberDigits]), 10, 64)
		if err != nil {
			return err
		}
		m.received++
		m.crowd.receive(m.received, number)
		return nil
	case string(line) == "{}": // a ping
		return m.write(line)
	case bytes.HasSuffix(line, []byte(`"publish":{}}`)):
		return nil
	default:
		return fmt.Errorf("unexpected line from Centrifugo: %s", line)
	}
}
