package testclient

import (
	"fmt"
	"strings"
	"sync"
)

// A STOMPClient speaks STOMP 1.2. Its bodies must not contain NUL.
type STOMPClient struct {
	login       Login
	conn        STOMPConn
	writing     sync.Mutex
	answers     chan string // all frames but MESSAGE; closed with the connection
	transaction []string    // the header of the open transaction
}

var unescape = strings.NewReplacer(`\c`, ":", `\n`, "\n", `\r`, "\r", `\\`, `\`)

// ConnectSTOMP logs in.
func ConnectSTOMP(l Login) *STOMPClient {
	c := &STOMPClient{login: l, conn: STOMPConn{l.dial(STOMP)}, answers: make(chan string, 4)}
	headers := []string{"client-id:" + l.ID}
	if l.Token != "" {
		headers = append(headers, "passcode:"+l.Token)
	}
	Must(c.conn.Login("localhost", headers...))
	go c.read()
	return c
}

func (c *STOMPClient) read() {
	defer close(c.answers)
	for frame, err := c.conn.Next(); err == nil; frame, err = c.conn.Next() {
		if head, body := frame.Split(); !frame.Is("MESSAGE") {
			c.answers <- string(frame)
		} else if len(body) > 0 { // not the end marker of a browser
			c.login.Receive(c.delivery(string(head), string(body)))
		}
	}
}

func (c *STOMPClient) delivery(head, body string) *Delivery {
	headers := map[string]string{}
	for line := range strings.SplitSeq(head, "\n") {
		key, value, _ := strings.Cut(line, ":")
		headers[key] = unescape.Replace(value)
	}
	return &Delivery{
		Body: body, ReplyTo: headers["reply-to"], Headers: headers,
		Expires: headers["expires"]+headers["expiration"] != "",
		Settle: func(o Outcome, reason string) {
			all := append([]string{"id:" + headers["ack"]}, c.transaction...)
			if o == Accept {
				c.write("ACK", "", all...)
			} else {
				c.write("NACK", "", append(all, fmt.Sprint("requeue:", o == Return), "reason:"+reason)...)
			}
		},
	}
}

func (c *STOMPClient) write(command, body string, headers ...string) {
	head := strings.ReplaceAll(strings.Join(headers, "\n"), `\`, `\\`)
	c.writing.Lock()
	defer c.writing.Unlock()
	c.conn.Put(command+"\n"+head, []byte(body))
	_ = c.conn.Flush() // the reader notices a closed connection
}

func (c *STOMPClient) ask(command, body string, headers ...string) error {
	c.write(command, body, append(headers, "receipt:r")...)
	if frame, open := await(c.answers); !open || strings.Contains(frame, "ERROR\n") {
		return fmt.Errorf("the connection ended: %q", frame)
	}
	return nil
}

// Begin starts a transaction, which later sends and outcomes join.
func (c *STOMPClient) Begin() {
	c.transaction = []string{"transaction:t"}
	c.write("BEGIN", "", c.transaction...)
}

// End commits or aborts the transaction.
func (c *STOMPClient) End(commit bool) error {
	transaction := c.transaction
	if c.transaction = nil; commit {
		return c.ask("COMMIT", "", transaction...)
	}
	return c.ask("ABORT", "", transaction...)
}

// Send implements Client.
func (c *STOMPClient) Send(m Message) error {
	if m.Indirect {
		m.Indirect = false
		c.Begin()
		if err := c.Send(m); err != nil {
			return err
		}
		return c.End(true)
	}
	headers := append([]string{"destination:" + m.To}, c.transaction...)
	add := func(key string, value any, wanted bool) {
		if wanted {
			headers = append(headers, fmt.Sprint(key, ":", value))
		}
	}
	for key, value := range m.Headers {
		add(key, value, true)
	}
	if m.Priority != nil {
		add("priority", *m.Priority, true)
	}
	add("reply-to", m.ReplyTo, m.ReplyTo != "")
	add("message-group", m.Group, m.Group != "")
	add("x-delay", m.Delay.Milliseconds(), m.Delay > 0)
	add("expiration", m.TTL.Milliseconds(), m.TTL > 0)
	return c.ask("SEND", m.Body, headers...)
}

// Subscribe implements Client.
func (c *STOMPClient) Subscribe(s Source) error {
	headers := []string{"id:1", "destination:" + s.From, "selector:" + s.Selector}
	if c.login.Durable {
		headers = append(headers, "durable-subscription-name:"+c.login.ID)
	}
	if c.login.Manual {
		headers = append(headers, "ack:client-individual")
	}
	if c.login.Credit > 0 {
		headers = append(headers, fmt.Sprint("prefetch-count:", c.login.Credit))
	}
	return c.ask("SUBSCRIBE", "", headers...)
}

// Flush implements Client.
func (c *STOMPClient) Flush() { _ = c.ask("ACK", "", "id:earlier-1-1") } // fails if the node has disconnected it

// Close implements Client.
func (c *STOMPClient) Close() {
	_ = c.ask("DISCONNECT", "")
	c.Drop()
}

// Drop implements Client.
func (c *STOMPClient) Drop() { c.conn.Close() }
