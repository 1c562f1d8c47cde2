package mqtt

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// FuzzClient gives the server what clients may send, the first of them with a session that the second one takes over:
// it neither panics nor hangs, and says nothing that can not be read.
func FuzzClient(f *testing.F) {
	publish := func(qos, id byte, topic, body string) string {
		head, size := string([]byte{0x30 | qos<<1}), 3+len(topic)+len(body)
		text := "\x00" + string(rune(len(topic))) + topic
		if qos > 0 {
			text, size = text+"\x00"+string(rune(id)), size+2
		}
		return head + string(rune(size)) + text + "\x00" + body
	}
	subscribe := func(filter string, options byte) string {
		return "\x82" + string(rune(6+len(filter))) + "\x00\x01\x00\x00" + string(rune(len(filter))) + filter + string(rune(options))
	}
	f.Add(byte(5), subscribe("a/#", 2)+publish(2, 1, "a/b", "x")+"\x62\x02\x00\x01"+"\x50\x02\x00\x01"+"\x70\x02\x00\x01", "\xc0\x00\xe0\x00")
	f.Add(byte(5), publish(1, 1, "queue://q", "x")+subscribe("queue://q", 1)+subscribe("queue://q", 1), "\x40\x02\x00\x01\xa2\x0e\x00\x02\x00\x00\x09queue://q")
	f.Add(byte(5), subscribe("$share/g/t", 1)+publish(1, 1, "t", "x")+publish(0, 0, "t", "y"), subscribe("$share/g/t", 0)+"\xe0\x02\x04\x00")
	f.Add(byte(5), "\x31\x09\x00\x01t\x03\x23\x00\x01xy"+"\x30\x06\x00\x00\x03\x23\x00\x01", subscribe("+", 0x2e)+"\x40\x02\x00\x01")
	f.Add(byte(4), "\x82\x06\x00\x01\x00\x01t\x02"+"\x34\x06\x00\x01t\x00\x01x"+"\x62\x02\x00\x01"+"\x50\x02\x00\x01", "\x70\x02\x00\x01")
	f.Fuzz(func(t *testing.T, version byte, first, second string) {
		if version != 3 && version != 4 {
			version = 5
		}
		s := &Server{Packet: 10_000}
		configure(t, s, "")
		p := connect(version, "c")
		p.ProtocolVersion, p.Connect.Clean = version, false
		if version == 3 {
			p.Connect.ProtocolName = []byte("MQIsdp")
		}
		kept(p)
		p.Properties.ReceiveMaximum = 2
		var hello bytes.Buffer
		if err := p.ConnectEncode(&hello); err != nil {
			t.Fatal(err)
		}
		for _, says := range []string{first, second} {
			near, far := net.Pipe()
			done := make(chan struct{})
			go func() {
				defer close(done)
				s.Serve(far)
			}()
			heard := make(chan error, 1)
			go func() {
				c := &client{t: t, conn: near, in: bufio.NewReader(near), version: version}
				for {
					if _, err := c.read(); err != nil {
						heard <- err
						return
					}
				}
			}()
			_, err := io.WriteString(near, hello.String()+says)
			if err == nil {
				_, _ = io.WriteString(near, "\xc0\x00\xc0\x00") // it may be a part of something longer
			}
			near.Close()
			if err := <-heard; !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrClosedPipe) && !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("it said what can not be read: %v", err)
			}
			select {
			case <-done:
			case <-time.After(timeouts.Short):
				t.Fatal("it hangs")
			}
		}
		if x := s.sessions[sessionKey{client: "c"}]; x != nil {
			x.end()
		}
	})
}
