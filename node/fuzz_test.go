package node

import (
	"encoding/binary"
	"errors"
	"net"
	"testing"

	"github.com/hyroute/hyroute/internal/netwrite"
	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/message"
)

// FuzzClient gives the node what a client that has opened a runtime may send, several messages of either kind: it neither
// panics nor says anything that its own readers refuse, and its queue accounts for every byte.
func FuzzClient(f *testing.F) {
	record := func(binaryKind byte, b string) string {
		return string(append(binary.BigEndian.AppendUint16([]byte{binaryKind}, uint16(len(b))), b...))
	}
	const me, to = "runtime://a.example/me", "domain://registry.a.example"
	name := string(frame.AppendName(nil, 1, me))
	f.Add([]byte(record(1, name) + record(1, string(frame.AppendForward(nil, 1))+"frame")))
	f.Add([]byte(record(0, `{"id":1,"type":"create","from":"`+me+`","to":"`+to+`","body":{"value":{"url":"hyperty://a.example/x","runtime":"`+me+`","expires":5,"x":{"__proto__":1}}}}`) +
		record(0, `{"id":2,"type":"read","from":"`+me+`/registry","to":"`+to+`","body":{"resource":"hyperty://a.example/x"}}`)))
	f.Add([]byte(record(0, `{"id":"3","type":"subscribe","from":"`+me+`","to":"domain://msg-node.a.example/sm","body":{"resources":["hyperty://a.example/y"]}}`) +
		record(0, `{"id":4,"type":"update","from":"hyperty://a.example/y","to":"hyperty://a.example/y"}`)))
	f.Add([]byte(record(0, `{"id":5,"type":"create","from":"`+me+`","to":"domain://msg-node.a.example/address-allocation","body":{"scheme":"comm","value":{"number":2}}}`)))
	f.Add([]byte(record(0, `{"id":6,"type":"open","from":"`+me+`","to":"mn:/session","body":{"key":"a","signature":"b","nonce":"c"}}`)))
	f.Add([]byte(record(0, `{"id":7,"type":"re-open","from":"`+me+`/t","to":"mn:/session"}`) + record(0, `{"id":8,"type":"close","from":"`+me+`","to":"mn:/session"}`)))
	f.Add([]byte(record(1, string(pacing.AppendMark(nil, 48)))))
	f.Fuzz(func(t *testing.T, b []byte) {
		n, err := New(Config{Domain: domain, AllowUnsigned: true, Clock: newTestClock()})
		check(t, err)
		near, far := net.Pipe()
		defer far.Close()
		c := newClient(n, nil, &corkedConn{Conn: near, in: near, out: netwrite.NewBatcher(near, 0)}, true, "", "")
		c.out.writer, c.control.nonce = nil, "0123456789012345678901"
		defer func() {
			if f := c.socket.closing.Load(); f != nil {
				f.force.Stop()
			}
			n.routes.detach(c)
			c.relay.release()
			n.Close()
		}()
		c.router.text([]byte(`{"id":1,"type":"open","from":"` + me + `","to":"mn:/session"}`))
		if c.session.Load() == nil {
			t.Fatal("not open")
		}
		for len(b) >= 3 && c.socket.closing.Load() == nil {
			size := min(int(binary.BigEndian.Uint16(b[1:])), len(b)-3)
			if b[0]&1 == 1 {
				c.relay.envelope(b[3 : 3+size])
			} else {
				c.router.text(b[3 : 3+size])
			}
			b = b[3+size:]
		}
		batch, _ := c.out.take()
		records := batch.data()
		if int64(len(records)) != c.out.size.Load() {
			t.Errorf("%d bytes wait, the queue counts %d", len(records), c.out.size.Load())
		}
		for len(records) > 0 {
			kind, payload, rest := nextRecord(records)
			if kind == 1 {
				_, err = message.Parse(payload)
			} else {
				err = readAsClient(payload)
			}
			if err != nil {
				t.Errorf("the node says %q: %v", payload, err)
			}
			records = rest
		}
	})
}

// readAsClient parses a binary message of the node. The transport reads MARK and ECHO, and the core reads the rest.
func readAsClient(envelope []byte) error {
	if pacing.IsMark(envelope) {
		_, err := pacing.ReadMark(envelope)
		return err
	}
	if len(envelope) > 0 && envelope[0] == pacing.EchoKind {
		if len(envelope) != 1+pacing.PingSize {
			return errors.New("malformed ECHO envelope")
		}
		return nil
	}
	_, err := frame.ReadEnvelopeUpTo(frame.MaxHandle, envelope)
	return err
}
