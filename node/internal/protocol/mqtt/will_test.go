package mqtt

import (
	"bufio"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"
)

// connectWithWill returns the code of the CONNACK for a clean session.
func (n *durableNode) connectWithWill(id string, size int) (*client, byte) {
	conn := n.Dial(n.server.Serve)
	c := &client{t: n.t, conn: conn, in: bufio.NewReader(conn), version: 5}
	return c, c.login(id, func(p *packets.Packet) {
		x := &p.Connect
		x.PasswordFlag, x.Password = true, []byte(n.Token("ann", "#", time.Hour))
		x.WillFlag, x.WillTopic, x.WillPayload = true, "gone", make([]byte, size)
	}).ReasonCode
}

func (n *durableNode) expectConnack(id string, willSize int, want packets.Code) *client {
	n.t.Helper()
	c, code := n.connectWithWill(id, willSize)
	if code != want.Code {
		n.t.Errorf("%s: code %#x, want %#x", id, code, want.Code)
	}
	return c
}

func TestFullDiskAdmitsOnlyWhatConsumersNeed(t *testing.T) {
	withDurableNode(t, func(t *testing.T, n *durableNode) {
		c := n.join("consumer", false)
		c.subscribe("queue:///q", 1)
		c.conn.Close()
		n.join("sender", false).publish("queue:///q", "job", 1)
		synctest.Wait()

		n.log.Full.Store(true)
		n.expectConnack("large", 2*smallWill, packets.ErrQuotaExceeded)
		n.expectConnack("small", 100, packets.CodeSuccess)
		n.join("new", false).subscribe("t", 1)

		n.log.Exhausted.Store(true)
		n.expectConnack("late", 100, packets.ErrQuotaExceeded)
		c = n.join("consumer", true)
		c.receives("queue:///q", "job", false)
		c.subscribe("queue:///q", 1)
	})
}

func TestLargeWillsCountAgainstTheQuota(t *testing.T) {
	withDurableNode(t, func(t *testing.T, n *durableNode) {
		n.Broker.Admission().Quotas.SetLimit(func(string) int { return 15_000 })
		first := n.expectConnack("first", 10_000, packets.CodeSuccess)
		n.expectConnack("second", 10_000, packets.ErrQuotaExceeded)
		first.conn.Close()
		synctest.Wait()
		n.expectConnack("second", 14_900, packets.CodeSuccess)
		n.expectConnack("small", 500, packets.CodeSuccess)
		n.crash()
		if len(n.Broker.Admission().Quotas.Totals()) > 0 {
			t.Error("the published wills still count")
		}
	})
}
