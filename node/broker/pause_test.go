package broker

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// handedOver takes what a receiver has got.
type handedOver struct {
	mu  sync.Mutex
	all []*Delivery
}

func (b *handedOver) Deliver(d *Delivery) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.all = append(b.all, d)
}

func (b *handedOver) next(t *testing.T, want string) *Delivery {
	t.Helper()
	synctest.Wait()
	b.mu.Lock()
	got := b.all
	b.all = nil
	b.mu.Unlock()
	if len(got) == 0 && want == "" {
		return nil
	}
	if len(got) != 1 || string(got[0].Message.Body) != want {
		t.Fatalf("got %d deliveries, want %q", len(got), want)
	}
	return got[0]
}

// failThrice starts a consumer that takes one message at a time, and lets the first message fail until it must pause.
func failThrice(t *testing.T, parameters string, messages ...*Message) (*Memory, Consumer, *handedOver) {
	b, at, got := &Memory{}, queueAt("q"), &handedOver{}
	at.Parameters = parameters
	_ = b.Create(Address{Destination: at, Settings: Settings{Rest: time.Second}})
	for _, m := range messages {
		_ = b.Send(at, m)
	}
	q, _ := b.Queue(at)
	c, _ := q.Consume(got, ConsumerOptions{})
	for range 3 {
		c.Grant(1)
		got.next(t, string(messages[0].Body)).Return(true)
	}
	c.Grant(1)
	return b, c, got
}

func TestAFailingGroupPausesInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, c, got := failThrice(t, "",
			&Message{Body: []byte("1"), Group: "g"}, &Message{Body: []byte("2"), Group: "g"}, &Message{Body: []byte("other")})
		got.next(t, "other").Accept()
		c.Grant(1)
		time.Sleep(time.Second - time.Millisecond)
		got.next(t, "")
		time.Sleep(time.Millisecond)
		got.next(t, "1").Accept()
		c.Grant(1)
		got.next(t, "2").Accept()
		if groups := c.(*consumer).groups; len(groups) > 0 {
			t.Errorf("%v remain", groups)
		}
	})
}

func TestANewerValueReplacesOneThatPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c, got := failThrice(t, "last-value=true", &Message{Body: []byte("old"), LastValue: "k"})
		got.next(t, "")
		_ = b.Send(queueAt("q"), &Message{Body: []byte("new"), LastValue: "k"})
		got.next(t, "new").Accept()
		c.Grant(1)
		time.Sleep(time.Minute)
		got.next(t, "")
	})
}
