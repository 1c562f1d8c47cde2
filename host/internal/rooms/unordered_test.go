package rooms

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/message"
)

// A lossyPath joins the members of a faultyNode. It loses, delays and repeats datagrams.
// web/test/unit/unordered.test.ts has the same model.
type lossyPath struct {
	node *faultyNode

	mu       sync.Mutex
	random   *rand.Rand
	loss     int // percent
	reliable int // batches that took the reliable route
}

func (p *lossyPath) SendDatagrams(peer string, datagrams [][]byte) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, datagram := range datagrams {
		for range 1 + p.random.IntN(2) {
			if p.random.IntN(100) >= p.loss {
				delay := time.Duration(p.random.IntN(70)) * time.Millisecond
				time.AfterFunc(delay, func() { p.node.client.ReceiveDatagram(peer, datagram) })
			}
		}
	}
	return true
}

func (p *lossyPath) request(out layer.Outgoing, receive func(*layer.Incoming), answers chan<- reply) {
	packet, _ := roomwire.ReadPacket(out.Body)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reliable += len(packet.Batches)
	respond := func(_ uint64, value any, _ bool) {
		body, _ := json.Marshal(roomwire.Answer{Last: value.(roomwire.Answer).Last, Path: directPath})
		answers <- reply{body: body}
	}
	time.AfterFunc(30*time.Millisecond, func() {
		receive(&layer.Incoming{From: out.From, To: out.To, Path: directPath, Body: out.Body, Reply: respond})
	})
}

// setLoss also returns the count of reliable batches.
func (p *lossyPath) setLoss(percent int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.loss = percent
	return p.reliable
}

func TestFaultyNodeWithDatagrams(t *testing.T) {
	tier.Integration(t)
	eachSeed(t, func(r run) {
		r.direct = &lossyPath{node: r.faultyNode, random: rand.New(rand.NewPCG(r.random.Uint64(), 0))}
		r.options.DirectLimit = 16
		r.options.Secret = pick(r, "", r.options.Secret)
		sender, receiver := r.join(), r.join()
		to, _ := sender.Find(receiver.Status().Self.ID)
		sent, got := map[roomwire.Slot]int{}, map[roomwire.Slot]int{}
		pass := func(d time.Duration) {
			time.Sleep(d)
			synctest.Wait()
			receiver.monitor.Update(func() {
				for e, ok := receiver.state.Events.Pop(); ok; e, ok = receiver.state.Events.Pop() {
					value, _ := strconv.Atoi(string(e.Body))
					if value <= got[e.Slot] || e.Slot.Key == "" && value != got[e.Slot]+1 {
						r.t.Fatalf("got %d after %d in %+v", value, got[e.Slot], e)
					}
					got[e.Slot] = value
				}
			})
		}
		send := func(slot roomwire.Slot, unordered bool, size int) {
			sent[slot]++
			value := fmt.Appendf(nil, "%0*d", size, sent[slot])
			r.must(sender.Publish(r.t.Context(), Head{To: slot.To, Key: slot.Key, Unordered: unordered}, message.Text, value))
		}
		position := roomwire.Slot{Key: "a"}
		move := func(loss int) (reliable int) {
			before := r.direct.setLoss(loss)
			for range 25 {
				send(position, true, 1)
				pass(33 * time.Millisecond)
			}
			if sent[position]-got[position] > 3 {
				r.t.Errorf("with %d%% loss, the newest of %d values is %d", loss, sent[position], got[position])
			}
			return r.direct.setLoss(loss) - before
		}
		move(0)
		if reliable := move(0); reliable > 0 {
			r.t.Errorf("%d steady values took the reliable route", reliable)
		}
		move(100)
		for range steps {
			r.direct.setLoss(pick(r, 0, 30, 100))
			slot := roomwire.Slot{To: pick(r, 0, to), Key: pick(r, "", "a", "a", "a", "b")}
			send(slot, slot.Key != "" && r.random.IntN(10) > 0, pick(r, 1, 1, 1, 1, 900, 1500, 9000))
			pass(pick[time.Duration](r, 0, 10, 33, 250) * time.Millisecond)
		}
		pass(5 * time.Second)
		if fmt.Sprint(got) != fmt.Sprint(sent) {
			r.t.Errorf("sent %v, got %v", sent, got)
		}
	})
}

func TestDatagramIsTheSameAsInTypeScript(t *testing.T) {
	batch := roomwire.Batch{Seq: 3, View: 25, Key: "k", Body: []byte{4, 7}}
	got := roomwire.EncodeDatagrams(roomwire.DatagramTag("a", "b", 20), 20, []roomwire.Batch{batch})
	if text := hex.EncodeToString(got[0]); text != "853de262030500016b020407" {
		t.Errorf("got %s", text)
	}
}
