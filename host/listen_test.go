package host

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestRequesterThatLeftHoldsUpNobody(t *testing.T) {
	for _, size := range []int{1, 2 * maxReleasedBytes} {
		synctest.Test(t, func(t *testing.T) {
			n, ctx := startMemoryNode(t), testContext(t)
			server, leaver, other := n.ready(t, Options{}), n.ready(t, Options{}), n.ready(t, Options{})
			for range 3 {
				go leaver.Request(ctx, server.Address(), "x")
			}
			queued(t, server.own, 3)
			leaver.Close()
			server.Listen(func(m *Message) { m.Reply(make([]byte, size)).Result() })
			start := time.Now()
			_, err := other.Request(ctx, server.Address(), "x")
			check(t, err)
			wantElapsedWithAck(t, start, 0)
		})
	}
}

func TestEarlyResultIsFollowedByTheRealOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := startMemoryNode(t), testContext(t)
		server, client := n.ready(t, Options{}), n.ready(t, Options{})
		deaf, err := client.Register("deaf", nil)
		check(t, err)
		check(t, deaf.Ready(ctx))
		replies := make(chan *Sent, 1)
		server.Listen(func(m *Message) {
			if m.Text() == "first" {
				reply := m.Reply("unread")
				if receipt, err := reply.Wait(ctx); err != nil || !receipt.Pending || receipt.Delivered {
					t.Errorf("%+v, %v", receipt, err)
				}
				replies <- reply
			}
		})
		start := time.Now()
		client.Post(Draft{From: deaf.Address(), To: server.Address(), Value: "first"})
		synctest.Wait()
		check(t, client.Send(ctx, server.Address(), "second"))
		reply := next(t, replies)
		wantElapsedWithAck(t, start, 0)

		_, err = server.Post(Draft{To: deaf.Address(), Value: "not from a listener", Deadline: 3 * stallTime}).Result()
		wantError(t, err, Expired)

		deaf.Close()
		_, err = reply.Wait(ctx)
		wantError(t, err, NoListener)
		for e := range server.Events(ctx) {
			if p, ok := e.(Problem); ok && strings.Contains(p.Text, "undelivered") {
				return
			}
		}
		t.Error("the failure was not reported")
	})
}

func TestEndpointsAreIndependent(t *testing.T) {
	n, ctx := startNode(t), testContext(t)
	a, b := n.ready(t, Options{}), n.ready(t, Options{Listener: func(*Message) {}})
	stuck, err := b.Register("stuck", nil)
	check(t, err)
	check(t, stuck.Ready(ctx))
	var sent []*Sent
	for range 30 { // more than a window
		sent = append(sent, a.Post(Draft{To: stuck.Address(), Value: make([]byte, 50_000)}))
	}
	queued(t, stuck, 10)
	check(t, a.Send(ctx, b.Address(), "beside it"))
	stuck.Close()
	for _, s := range sent[:10] {
		_, err := s.Wait(ctx)
		wantError(t, err, NoListener)
	}
	check(t, a.Send(ctx, b.Address(), "after it"))
}

func TestConcurrencyKeepsOrderPerSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const senders, each, concurrency = 5, 50, 3
		n := startMemoryNode(t)
		var mu sync.Mutex
		busy, seen := map[string]bool{}, map[string]int{}
		full, done := make(chan struct{}), make(chan bool, senders*each)
		server := n.ready(t, Options{Concurrency: concurrency, Listener: func(m *Message) {
			mu.Lock()
			if busy[m.From] || len(busy) == concurrency || m.Text() != fmt.Sprint(seen[m.From]) {
				t.Errorf("message %s of %s started after %d, beside %v", m.Text(), m.From, seen[m.From], busy)
			}
			seen[m.From]++
			if busy[m.From] = true; len(busy) == concurrency && !isClosed(full) {
				close(full)
			}
			mu.Unlock()
			<-full
			time.Sleep(time.Millisecond)
			mu.Lock()
			delete(busy, m.From)
			mu.Unlock()
			done <- true
		}})
		for range senders {
			r := n.ready(t, Options{})
			for i := range each {
				r.Post(Draft{To: server.Address(), Value: i})
			}
		}
		for range senders * each {
			next(t, done)
		}
		wantError(t, server.ListenWith(func(*Message) {}, ListenOptions{Concurrency: -1}), BadOption, "-1")
	})
}

func TestLateReplyDoesNotAnswerTheNextRun(t *testing.T) {
	n, ctx := startNode(t), testContext(t)
	server, first := n.ready(t, Options{}), n.ready(t, Options{Name: "client"})
	go first.Request(ctx, server.Address(), "old")
	queued(t, server.own, 1)
	first.Close()
	second, answer := n.ready(t, Options{Name: "client"}), make(chan *Message, 1)
	go func() {
		reply, _ := second.Request(ctx, server.Address(), "new")
		answer <- reply
	}()
	queued(t, server.own, 2)
	server.Listen(func(m *Message) { m.Reply(m.Text()) })
	if reply := next(t, answer); reply == nil || reply.Text() != "new" {
		t.Errorf("got %v", reply)
	}
}
