// Package peertest checks that STOMP and MQTT connections work on while one of their requests waits for a peer node.
package peertest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/protocol/mqtt"
	"github.com/hyroute/hyroute/node/internal/protocol/stomp"
	"github.com/hyroute/hyroute/node/internal/tests/protocoltest"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	hangingQueue = "queue://hangs.example/far"
	backlog      = 20 // messages in the queue near
)

type node struct {
	*protocoltest.Node
	t    *testing.T
	peer *protocoltest.HangingPeer
}

func withNode(t *testing.T, test func(n *node)) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{Node: protocoltest.New(t, protocoltest.WithPeers), t: t}
		n.peer = n.HangingPeer()
		defer n.peer.Answer(broker.ErrAway)
		feeder := n.stomp()
		for i := range backlog {
			testbed.Check(t, feeder.Ask("SEND\ndestination:/queue/near", fmt.Append(nil, i)))
		}
		test(n)
	})
}

func (n *node) stomp() *testclient.STOMPConn {
	s := &stomp.Server{Broker: n.peer, Resolver: n.Resolver, Auth: n.Auth, Budget: n.Budget}
	c := &testclient.STOMPConn{Conn: testclient.NewConn(n.Dial(s.Serve))}
	testbed.Check(n.t, c.SetDeadline(time.Now().Add(time.Minute)))
	testclient.Must(c.Login("localhost", "passcode:"+n.Token("alice", "#", time.Hour)))
	return c
}

func (n *node) mqtt() *testclient.MQTTConn {
	s := &mqtt.Server{Broker: n.peer, Resolver: n.Resolver, Auth: n.Auth, Budget: n.Budget}
	c := &testclient.MQTTConn{Conn: testclient.NewConn(n.Dial(s.Serve)), V5: true}
	testbed.Check(n.t, c.SetDeadline(time.Now().Add(time.Minute)))
	receiveOne := []byte{0x21, 0, 1}
	testclient.Must(c.Login("c", testclient.CleanStart, receiveOne, "token", n.Token("alice", "#", time.Hour)))
	return c
}

func (n *node) expectWaitingCall() {
	n.t.Helper()
	if calls := n.peer.Calls.Load(); calls != 1 {
		n.t.Fatalf("%d calls wait for the peer, want 1", calls)
	}
}

func TestSTOMPDeliveriesGoOnAndACKsKeepTheirPlace(t *testing.T) {
	for name, heads := range map[string][]string{
		"send": {"SEND\ndestination:" + hangingQueue},
		"commit": {
			"BEGIN\ntransaction:t", "SEND\ntransaction:t\ndestination:" + hangingQueue, "COMMIT\ntransaction:t",
		},
		"subscribe": {"SUBSCRIBE\nid:far\ndestination:" + hangingQueue},
	} {
		for _, mode := range []string{"client", "client-individual"} {
			for result, left := range map[error]int{nil: 0, broker.ErrAway: backlog} {
				t.Run(fmt.Sprint(name, " ", mode, " ", result), func(t *testing.T) {
					withNode(t, func(n *node) {
						c := n.stomp()
						c.Put("SUBSCRIBE\nid:1\ndestination:/queue/near\nprefetch-count:1\nack:"+mode, nil)
						for _, head := range heads {
							c.Put(head, nil)
						}
						for range backlog {
							c.Put("ACK\nid:"+testclient.Must(c.Expect("MESSAGE")).Header("ack"), nil)
						}
						n.expectWaitingCall()
						c.Put("DISCONNECT\nreceipt:end", nil)
						testbed.Check(n.t, c.Flush())
						n.peer.Answer(result)
						last := testclient.Must(c.Next())
						if last.Is("RECEIPT") != (result == nil) {
							n.t.Errorf("the connection ended with %s", last)
						}
						c.Close()
						time.Sleep(time.Minute)
						if got := n.waiting("near"); got != left {
							n.t.Errorf("%d messages are back in the queue, want %d", got, left)
						}
					})
				})
			}
		}
	}
}

func TestSTOMPReadsAheadOnlySoFar(t *testing.T) {
	withNode(t, func(n *node) {
		const count = 200
		c := n.stomp()
		testbed.Check(n.t, c.Ask("SUBSCRIBE\nid:1\ndestination:/queue/empty\nack:client", nil))
		frame := "SEND\ndestination:" + hangingQueue + "\n\n" + strings.Repeat("x", 64<<10) + "\x00"
		go c.Write(bytes.Repeat([]byte(frame), count))
		time.Sleep(time.Second)
		if held := n.Budget.UsedBy(budget.Buffers); held < 1<<20 || held > 8<<20 {
			n.t.Errorf("the connection holds %d bytes", held)
		}
		n.peer.Answer(nil)
		time.Sleep(time.Second)
		if got := n.waiting("far"); got != count {
			n.t.Errorf("%d of %d messages arrived", got, count)
		}
	})
}

func TestMQTTPingsAndDeliveriesGoOn(t *testing.T) {
	const (
		publish, puback, pubrec, suback = 0x30, 0x40, 0x50, 0x90
		pingreq, pingresp               = 0xc0, 0xd0
	)
	for name, request := range map[string]struct {
		send   func(c *testclient.MQTTConn)
		answer byte
	}{
		"QoS 1":     {func(c *testclient.MQTTConn) { c.Publish(hangingQueue, nil, 1<<1) }, puback},
		"QoS 2":     {func(c *testclient.MQTTConn) { c.Publish(hangingQueue, nil, 2<<1) }, pubrec},
		"subscribe": {func(c *testclient.MQTTConn) { c.Subscribe(hangingQueue, 1) }, suback},
	} {
		t.Run(name, func(t *testing.T) {
			withNode(t, func(n *node) {
				c := n.mqtt()
				c.Subscribe("queue:///near", 1)
				testclient.Must(c.Expect(suback))
				request.send(c)
				for range backlog {
					body := testclient.Must(c.Expect(publish | 1<<1))
					afterTopic := body[2+int(body[1]):]
					c.Put(pingreq)
					testclient.Must(c.Expect(pingresp))
					c.Put(puback, afterTopic[:2])
				}
				n.expectWaitingCall()
				testbed.Check(n.t, c.Flush())
				n.peer.Answer(nil)
				testclient.Must(c.Expect(request.answer))
			})
		})
	}
}

func TestMQTTLocalMessagesPassAForwardAndTheirPUBACKsDoNot(t *testing.T) {
	withNode(t, func(n *node) {
		const puback, local = 0x40, 3
		n.peer.HasRoom = true
		c := n.mqtt()
		c.Publish(hangingQueue, nil, 1<<1)
		for range local {
			c.Publish("queue:///near", nil, 1<<1)
			c.Publish("queue:///near", nil, 0)
		}
		testbed.Check(n.t, c.Flush())
		synctest.Wait()
		n.expectWaitingCall()
		if got := n.waiting("near"); got != backlog+2*local {
			n.t.Errorf("%d local messages arrived, want %d", got-backlog, 2*local)
		}
		n.peer.Answer(nil)
		var ids []byte
		for range 1 + local {
			ids = append(ids, testclient.Must(c.Expect(puback))[1])
		}
		if !slices.IsSorted(ids) {
			n.t.Errorf("the PUBACKs came in the order %v", ids)
		}
	})
}

func (n *node) waiting(queue string) int {
	return len(testclient.Must(n.Broker.Queue(testclient.Must(address.Queue("queue:///" + queue)))).Browse())
}
