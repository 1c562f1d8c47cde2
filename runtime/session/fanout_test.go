package session

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/internal/random"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

const fanOutPeers, fanOutSize = 500, 12_000

func newSender() *Table {
	return New(address.MustParse("runtime://d/sender"), 1_700_000_000_000, random.New(1), DefaultNumbers())
}

// blockedFanOut has one message for each of many peers behind a blocked relay.
func blockedFanOut() *Table {
	table := newSender()
	table.Advance(1)
	table.RelayOpened(relayStub)
	table.Blocked(relayStub, true)
	for i := range uint64(fanOutPeers) {
		to := address.MustParse(fmt.Sprint("runtime://d/peer", i))
		m := Message{Msg: i + 1, From: table.self, To: to, Size: fanOutSize, Deadline: 30_000}
		table.Post(to, Key{Set: Relay}, relayStub, m)
		// The link is known to be fast, so that a message is one frame.
		table.peers.byURL[to].relays[0].path.flight.Measured = 16 * fanOutSize
	}
	table.Flush()
	return table
}

func reloaded(t *testing.T, table *Table, version uint64) *Table {
	t.Helper()
	w := snapshot.Writer()
	w.Version(&version)
	table.Snapshot(w)
	r, read := snapshot.Reader(w.Bytes()), newSender()
	r.Version(&version)
	if read.Snapshot(r); r.Err() != nil {
		t.Fatal(r.Err())
	}
	return read
}

func TestFanOutVisitsFewPeersInEachStep(t *testing.T) {
	for name, table := range map[string]*Table{
		"running":       blockedFanOut(),
		"old format 9":  reloaded(t, blockedFanOut(), 9),
		"old format 10": reloaded(t, blockedFanOut(), 10),
		"old format 16": reloaded(t, blockedFanOut(), 16),
		"format 17":     reloaded(t, blockedFanOut(), 17),
	} {
		if table.Wake() == 1 {
			t.Fatalf("%s: asks for a Step while the relay is blocked", name)
		}
		sent := 0
		for step := 0; step == 0 || table.Wake() == 1; step++ {
			if table.Advance(1); step%3 == 0 {
				table.Blocked(relayStub, true)
				table.Blocked(relayStub, false)
			}
			table.Flush()
			visited := len(table.work.spare)
			learning := step == 0 && strings.HasPrefix(name, "old") // an old format does not say what the peers wait for
			if visited > 16 && !learning || step > fanOutPeers {
				t.Fatalf("%s: step %d visits %d peers", name, step, visited)
			}
			for _, a := range table.Actions() {
				if frame, ok := a.(*Transmit); ok {
					for _, part := range frame.Parts {
						sent += part.Length
					}
				}
			}
		}
		if sent != fanOutPeers*fanOutSize {
			t.Errorf("%s: sent %d of %d bytes", name, sent, fanOutPeers*fanOutSize)
		}
	}
}

func TestAForgottenPeerLeavesTheRelayQueue(t *testing.T) {
	table := blockedFanOut()
	for table.now < 2*shrinkAfter {
		table.Advance(table.now + longestGap)
	}
	table.Flush()
	table.work.touch(table.peers.inOrder()[0])
	table.sweeper.sweep()
	table.Flush()
	if left := table.relays.all[0].waiting.len(); left != 0 {
		t.Errorf("%d peers still wait", left)
	}
}
