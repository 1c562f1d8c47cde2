package session

import (
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

func TestAPeerSurvivesTheEvictionOfItsLastSession(t *testing.T) {
	p := newPair(t)
	table := p.sides[0]
	table.numbers.PeerSessions = 1
	p.post(0, 1, 10)
	p.until(60_000)

	m := Message{Msg: 2, From: p.urls[0], To: p.urls[1], Size: 10, Deadline: p.now + 30_000}
	table.Advance(p.now)
	if why := table.Post(p.urls[1], Key{Set: Relay}, relayStub, m); why != "" {
		t.Fatalf("the message was refused: %s", why)
	}
	p.run(0)
	p.until(p.now + 1000)
	if _, settled := p.settled[0][2]; !settled || len(p.got[1]) != 2 {
		t.Errorf("settled: %t; the peer has %d of 2 messages", settled, len(p.got[1]))
	}
}

func TestRefusedPeersLeaveNoRecord(t *testing.T) {
	p := newPair(t)
	table := p.sides[0]
	table.numbers.Sessions = 1
	p.post(0, 1, 10) // keeps the only session busy

	stranger := address.MustParse("runtime://d/c")
	table.HandleNamed(relayStub, 6, stranger)
	hello := p.mail[0]
	for name, attempt := range map[string]func(){
		"a message":         func() { table.Post(stranger, Key{Set: Relay}, relayStub, Message{Msg: 2}) },
		"a frame":           func() { table.FrameReceived(relayStub, 6, 1, hello.head, len(hello.head)+hello.size) },
		"a malformed frame": func() { table.FrameReceived(relayStub, 6, 2, nil, 0) },
		"a data channel":    func() { table.ChannelOpened(stranger, relayStub, channelStub) },
	} {
		attempt()
		table.Flush()
		if len(table.peers.byURL) != 1 {
			t.Fatalf("after %s, the table has %d peers, want 1", name, len(table.peers.byURL))
		}
	}
}

// The node reports a departure once. If the peer's last frames come later on a data channel, no notice follows them.
func TestAPeerThatLeftItsNodeIsNotTakenForConnected(t *testing.T) {
	p := newPair(t)
	p.both(1, 10)
	p.channel()
	p.until(p.now + 1000)
	table := p.sides[0]
	peer := table.peers.byURL[p.urls[1]]
	p.dead[relayStub] = true
	table.Advance(p.now)
	table.Notice(relayStub, 1, frame.NoticeNoRuntime)
	p.run(0)
	p.until(p.now + 1000)
	if peer.absent || peer.watched() {
		t.Fatalf("heard on the channel: absent %t, watched %t", peer.absent, peer.watched())
	}
	clear(p.dead)
	p.sides[1].Advance(p.now)
	p.sides[1].RelayOpened(relayStub)
	p.run(1)
	p.until(p.now + 1000)
	if !peer.watched() {
		t.Error("the peer has returned to the node, and is not watched")
	}
}
