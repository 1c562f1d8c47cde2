package centrifugo

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/stubs"
)

// A Subscriber is one connection that speaks the JSON protocol. Call Subscribe for each channel, and then Listen.
type Subscriber struct {
	socket   *websocket.Conn
	commands int
	handlers map[string]func(text string) // by channel
}

type reply struct {
	ID        int
	Error     json.RawMessage
	Subscribe *struct{ Recoverable bool }
	Push      struct {
		Channel     string
		Pub         struct{ Data string }
		Unsubscribe json.RawMessage
	}
}

// Connect returns when the server at an address has accepted the client.
func Connect(ctx context.Context, address string, dial stubs.DialFunc) (*Subscriber, error) {
	options := &websocket.DialOptions{HTTPClient: &http.Client{Transport: &http.Transport{DialContext: dial}}}
	socket, _, err := websocket.Dial(ctx, "ws://"+address+"/connection/websocket", options)
	if err != nil {
		return nil, err
	}
	socket.SetReadLimit(-1) // a frame can hold many publications
	s := &Subscriber{socket: socket, handlers: map[string]func(string){}}
	return s, s.command(ctx, `"connect":{}`)
}

// Subscribe fails unless the channel has recovery.
func (s *Subscriber) Subscribe(ctx context.Context, channel string, handler func(text string)) error {
	s.handlers[channel] = handler
	return s.command(ctx, fmt.Sprintf(`"subscribe":{"channel":%q}`, channel))
}

// Listen calls the handlers until the socket or a subscription ends.
func (s *Subscriber) Listen(ctx context.Context) error { return s.readUntilAnswer(ctx) }

func (s *Subscriber) command(ctx context.Context, text string) error {
	s.commands++
	err := s.socket.Write(ctx, websocket.MessageText, fmt.Appendf(nil, `{"id":%d,%s}`, s.commands, text))
	if err == nil {
		err = s.readUntilAnswer(ctx)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", text, err)
	}
	return nil
}

func (s *Subscriber) readUntilAnswer(ctx context.Context) error {
	for answered := false; !answered; {
		_, data, err := s.socket.Read(ctx)
		if err != nil {
			return err
		}
		for line := range strings.SplitSeq(string(data), "\n") {
			isAnswer, err := s.handle(ctx, line)
			if err != nil {
				return err
			}
			answered = answered || isAnswer
		}
	}
	return nil
}

func (s *Subscriber) handle(ctx context.Context, line string) (isAnswer bool, err error) {
	if line == "{}" { // a ping
		return false, s.socket.Write(ctx, websocket.MessageText, []byte(line))
	}
	var r reply
	err = json.Unmarshal([]byte(line), &r)
	handler := s.handlers[r.Push.Channel]
	switch {
	case err != nil:
		return false, err
	case r.Error != nil || r.Push.Unsubscribe != nil:
		return false, fmt.Errorf("the server has refused or ended a subscription: %s", line)
	case r.Subscribe != nil && !r.Subscribe.Recoverable:
		return false, fmt.Errorf("the channel has no recovery: %s", line)
	case handler != nil:
		handler(r.Push.Pub.Data)
	}
	return r.ID != 0, nil
}
