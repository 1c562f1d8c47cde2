package node

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/frame"
)

// A pacedBuffer is a send buffer whose writer and client are the test.
type pacedBuffer struct {
	*sendBuffer
	pings [][]byte // written and not yet answered
}

func newPacedBuffer(t *testing.T, limits Limits) *pacedBuffer {
	check(t, limits.fill())
	b := &pacedBuffer{sendBuffer: newSendBuffer(&limits, budget.New(0), nil)}
	b.pace((*pacer).start)
	b.read(1e9)
	return b
}

// written returns the messages that the buffer has let go.
func (b *pacedBuffer) written() (messages [][]byte) {
	batch, _ := b.take()
	for records := batch.data(); len(records) > 0; {
		kind, payload, rest := nextRecord(records)
		if kind == messagePing {
			b.pings = append(b.pings, slices.Clone(payload))
		} else {
			messages = append(messages, slices.Clone(payload))
		}
		records = rest
	}
	b.wrote(len(batch.data()))
	releaseCharged(b.budget, batch)
	return messages
}

// read is written, after which the client receives the messages at a rate and answers the pings.
func (b *pacedBuffer) read(rate int) [][]byte {
	messages := b.written()
	took := time.Duration(len(slices.Concat(messages...))) * time.Second / time.Duration(rate)
	pings := b.pings
	b.pings = nil
	for _, payload := range pings {
		time.Sleep(took / time.Duration(len(pings)))
		b.pace(func(p *pacer) { p.echoed(payload) })
	}
	return messages
}

func (b *pacedBuffer) readAll(rate int) (messages [][]byte) {
	for b.size.Load() > 0 {
		messages = append(messages, b.read(rate)...)
	}
	return messages
}

func TestFrameQueueFollowsItsReader(t *testing.T) {
	for configured, grown := range map[int]int{0: 17, DefaultFrameQueue: 1} {
		synctest.Test(t, func(t *testing.T) {
			q, from, payload := newPacedBuffer(t, Limits{FrameQueue: configured}), &route{}, make([]byte, 60_000)
			capacity := func() (mebibytes int) {
				for q.frame(from, verified{}, payload) == taken {
				}
				if q.text(payload) != taken {
					t.Error("frames leave no room for a text message")
				}
				defer q.readAll(1e9)
				return int(q.size.Load()+1<<19) >> 20
			}
			first := capacity()
			for range 8 {
				capacity()
			}
			fast := capacity()
			time.Sleep(time.Minute)
			q.text([]byte("{}"))
			q.readAll(1e9)
			if idle := capacity(); first != 1 || fast != grown || idle != grown {
				t.Errorf("FrameQueue %d: %d, %d and %d MiB, want 1 and then %d", configured, first, fast, idle, grown)
			}
		})
	}
}

func TestOnASlowLinkASmallMessagePassesOtherSendersButNotItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, bulk, chat := newPacedBuffer(t, Limits{}), &route{}, &route{}
		for range 100 {
			q.frame(bulk, verified{}, make([]byte, 2000))
		}
		q.notice(bulk, 1, frame.NoticeNoRuntime, nil)
		q.frame(chat, verified{}, []byte("hello"))
		messages := q.readAll(pacing.SlowestRate)
		at := slices.IndexFunc(messages, func(m []byte) bool { return bytes.HasSuffix(m, []byte("hello")) })
		if ahead := len(slices.Concat(messages[:at]...)); ahead > pacing.Unmeasured.Limit+4000 {
			t.Errorf("%d bytes went before the small message", ahead)
		}
		if last := messages[len(messages)-1]; last[0] != byte(frame.KindNotice) {
			t.Error("the notice that a peer has left passed that peer's frames")
		}
		if used := q.budget.Used(); used != 0 {
			t.Errorf("%d bytes are still charged", used)
		}
	})
}

func TestASenderIsToldOfFramesThatWaitForASlowLink(t *testing.T) {
	for rate, want := range map[int]int{pacing.SlowestRate: 9, 1e9: 0} {
		synctest.Test(t, func(t *testing.T) {
			q, other, from := newPacedBuffer(t, Limits{}), &route{}, &route{}
			for range 400 {
				q.frame(other, verified{}, make([]byte, 2000))
			}
			q.read(rate)
			told := 0
			for range 10 {
				if q.frame(from, verified{}, make([]byte, 2000)) == surplus {
					told++
				}
			}
			if messages := q.readAll(rate); told != want || len(messages) < 380 {
				t.Errorf("at %d B/s, %d frames were surplus, want %d; %d were written", rate, told, want, len(messages))
			}
		})
	}
}

func TestManyFeedsGetTheShareOfOnePeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, peer := newPacedBuffer(t, Limits{}), &route{}
		q.text(make([]byte, pacing.Unmeasured.Limit))
		for range 20 {
			for feed := range uint64(10) {
				q.feed(feed+1, bytes.Repeat([]byte{4}, 2000))
			}
			q.frame(peer, verified{}, make([]byte, 2000))
		}
		frames := 0
		for _, m := range q.readAll(pacing.SlowestRate)[:42] {
			if m[0] == byte(frame.KindForward) {
				frames++
			}
		}
		if frames < 15 {
			t.Errorf("the peer sent %d of the first 40 messages", frames)
		}
	})
}

func TestAPageIsToldOfAMessageThatTakesLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newPacedBuffer(t, Limits{})
		q.pace((*pacer).enableSizeNotices)
		q.feed(1, make([]byte, 40_000))
		if first := q.readAll(1e7)[0]; !bytes.Equal(first, sizeNotice(120_000)) {
			t.Errorf("on an unknown link, the first message is %.100q", first)
		}
		q.feed(1, make([]byte, 40_000))
		if n := len(q.readAll(1e7)); n != 1 {
			t.Errorf("a link that has proved fast gets %d messages", n)
		}
	})
}

func TestClosingWritesOrCountsTheHeldMessages(t *testing.T) {
	for drop, want := range map[bool][2]int{false: {30, 0}, true: {0, 30}} {
		q := newPacedBuffer(t, Limits{})
		for range 30 {
			q.text(make([]byte, 2000))
		}
		dropped := q.end(drop)
		if got := [2]int{len(q.written()), dropped}; got != want || q.budget.Used() != 0 {
			t.Errorf("drop %v: written and dropped are %v, and %d bytes are charged", drop, got, q.budget.Used())
		}
	}
}

// A gateway may answer pings itself.
func TestAClientThatEchoesGetsNoPings(t *testing.T) {
	q := newPacedBuffer(t, Limits{})
	q.pace((*pacer).useEchoes)
	q.text(make([]byte, 20_000))
	if messages := q.written(); len(q.pings) > 0 || len(messages) != 2 || messages[1][0] != pacing.EchoKind {
		t.Errorf("%d pings and %d messages", len(q.pings), len(messages))
	}
}
