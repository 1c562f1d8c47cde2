package testclient

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/runtime/message"
)

// Fields is a request of the native queue protocol.
type Fields = map[string]any

// A NativeClient makes the requests itself, because the library would normalize the names and hide the deliveries.
type NativeClient struct {
	login   Login
	runtime *host.Runtime
	life    string
	address string
	shares  bool // the runtime belongs to another client
}

// ConnectNative logs in.
func ConnectNative(l Login) *NativeClient {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	options := host.Options{Domain: cmp.Or(l.Domain, "localhost"), NoDirect: true, Token: l.Token, Key: l.Key}
	if l.FirstToken != "" {
		var tried atomic.Bool
		options.Token = ""
		options.TokenFunc = func(context.Context) (string, error) {
			if tried.Swap(true) {
				return l.Token, nil
			}
			return l.FirstToken, nil
		}
	}
	c := &NativeClient{login: l, runtime: Must(host.Connect(ctx, l.Node.URL(), options)), life: rand.Text()}
	c.listen()
	return c
}

// Another returns a further client on the same connection, and so with the same key.
func (c *NativeClient) Another(l Login) *NativeClient {
	other := &NativeClient{login: l, runtime: c.runtime, life: c.life, shares: true}
	other.listen()
	return other
}

func (c *NativeClient) listen() {
	c.address = c.runtime.URL() + "/" + rand.Text()
	Must(c.runtime.Register(c.address, func(m *host.Message) {
		line, body, _ := strings.Cut(string(m.Bytes()), "\n")
		var head message.DestinationDelivery
		Must(0, json.Unmarshal([]byte(line), &head))
		d := &Delivery{Body: body, ReplyTo: head.ReplyTo, Headers: HeadersOf(head.Properties)}
		d.Settle = func(o Outcome, reason string) {
			c.post(Fields{"do": o, "to": c.address, "delivery": head.Delivery, "reason": reason}, "")
		}
		if !c.login.Manual {
			d.Settle(Accept, "")
		}
		c.login.Receive(d)
	}))
}

// HeadersOf returns the application headers of a message.
func HeadersOf(p message.Properties) map[string]string {
	headers := map[string]string{}
	for _, h := range p.Headers {
		headers[h[0]] = h[1]
	}
	return headers
}

func (c *NativeClient) post(request Fields, body string) *host.Sent {
	request["life"] = c.life
	value := append(Must(json.Marshal(request)), "\n"+body...)
	return c.runtime.PostRequest(host.Draft{
		From: c.address, To: "hyperty://" + c.runtime.Domain() + "/destinations", Value: value,
		Deadline: Timeout, AnswerWithin: Timeout,
	})
}

// Ask makes a request.
func (c *NativeClient) Ask(request Fields, body string) (a message.DestinationAnswer, err error) {
	reply, err := c.post(request, body).Response(context.Background())
	if failed, ok := errors.AsType[*host.Error](err); ok && failed.Answer != nil {
		reply, err = failed.Answer, nil
	}
	if Must(0, Must(reply, err).JSON(&a)); a.Error != "" {
		return a, fmt.Errorf("%s: %s", a.Error, a.Text)
	}
	return a, nil
}

// Try sends requests without waiting for the login or for each other, and returns how each has ended.
func (c *NativeClient) Try(body string, requests ...Fields) (failures []error) {
	var sent []*host.Sent
	for _, request := range requests {
		request["to"] = c.address
		sent = append(sent, c.post(request, body))
	}
	for _, s := range sent {
		_, err := s.Response(context.Background())
		failures = append(failures, err)
	}
	return failures
}

// Send implements Client.
func (c *NativeClient) Send(m Message) error {
	request := Fields{"do": "send", "at": m.To, "retain": m.Retain, "group": m.Group, "ttl": m.TTL.Milliseconds()}
	if m.Priority != nil || m.Delay > 0 {
		request["do"], request["messagePriority"], request["delay"] = "send2", m.Priority, m.Delay.Milliseconds()
	}
	var headers [][2]string
	for key, value := range m.Headers {
		headers = append(headers, [2]string{key, value})
	}
	request["headers"], request["replyTo"] = headers, m.ReplyTo
	_, err := c.Ask(request, m.Body)
	return err
}

// Subscribe implements Client.
func (c *NativeClient) Subscribe(s Source) error {
	request := Fields{"do": "consume", "at": s.From, "to": c.address, "credit": c.login.Credit}
	if c.login.Durable {
		request["durable"] = c.login.ID
	}
	if s.Selector != "" {
		request["do"], request["selector"] = "consume2", s.Selector
	}
	_, err := c.Ask(request, "")
	return err
}

// Flush implements Client.
func (c *NativeClient) Flush() { Must(c.Ask(Fields{"do": "accept"}, "")) }

// Close implements Client.
func (c *NativeClient) Close() {
	if c.shares {
		Must(c.Ask(Fields{"do": "close", "to": c.address}, ""))
	} else {
		Must(c.Ask(Fields{"do": "leave"}, ""))
	}
	c.Drop()
}

// Drop implements Client.
func (c *NativeClient) Drop() {
	if !c.shares {
		c.runtime.Close()
	}
}
