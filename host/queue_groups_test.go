package host_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hyroute/hyroute/host"
)

func TestSlowGroupHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		host.ConsumeOptions
		groups, count, size int
	}{
		{host.ConsumeOptions{Concurrency: 8}, 1, 100, 1},
		{host.ConsumeOptions{Concurrency: 2, Credit: 2}, 1, 5, 1},
		{host.ConsumeOptions{Concurrency: 4, Credit: 4}, 3, 6, 1},
		{host.ConsumeOptions{Concurrency: 2}, 1, 3, 3 << 20},
		{host.ConsumeOptions{Concurrency: 8}, 7, 3, 600 << 10},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			r := connect(t, serve(t, "{}"), host.Options{})
			gate, got := make(chan struct{}), make(chan *host.Delivered, 1000)
			next := make([]atomic.Int64, c.groups)
			_, err := r.Queue("jobs").Consume(t.Context(), func(d *host.Delivered) error {
				var group, place int64
				if _, err := fmt.Sscan(d.Text(), &group, &place); err != nil {
					got <- d
					return nil
				}
				<-gate
				if want := next[group].Add(1) - 1; place != want {
					t.Errorf("message %d of group %d came in place of %d", place, group, want)
				}
				got <- d
				return nil
			}, c.ConsumeOptions)
			host.Check(t, err)
			for n := range c.groups * c.count {
				text := fmt.Sprint(n%c.groups, n/c.groups, strings.Repeat(" ", c.size))
				send(t, r, text, host.Properties{Group: fmt.Sprint(n % c.groups)})
			}
			send(t, r, "other", host.Properties{Group: "other"})
			expect(t, got, "other")
			send(t, r, "plain")
			expect(t, got, "plain")
			close(gate)
			for range c.groups * c.count {
				host.Next(t, got)
			}
		})
	}
}

func TestFailingGroupKeepsItsOrderAndHoldsUpNoOther(t *testing.T) {
	const config = "addressSettings: [{match: jobs, maxDeliveryAttempts: -1}]"
	for _, concurrency := range []int{1, 4} {
		synctest.Test(t, func(t *testing.T) {
			r, got := serveInBubble(t, config).Connect(host.Options{}), make(chan *host.Delivered, 100)
			for n := range 10 {
				send(t, r, fmt.Sprint(n), host.Properties{Group: "g"})
			}
			send(t, r, "other")
			var mended atomic.Bool
			_, err := r.Queue("jobs").Consume(t.Context(), func(d *host.Delivered) error {
				if d.Text() == "0" && !mended.Load() {
					return errors.New("not yet")
				}
				got <- d
				mended.Store(true)
				return nil
			}, host.ConsumeOptions{Concurrency: concurrency, Credit: 4})
			host.Check(t, err)
			expect(t, got, "other", "0", "1", "2", "3", "4", "5", "6", "7", "8", "9")
		})
	}
}

func TestSerialConsumerKeepsTheOrderOfTheQueue(t *testing.T) {
	r, want := connect(t, serve(t, "{}"), host.Options{}), []string{"0", "1", "2", "3", "4", "5"}
	for n, text := range want {
		send(t, r, text, host.Properties{Group: fmt.Sprint(n / 5)})
	}
	_, got := consume(t, r, nil, host.ConsumeOptions{Credit: 2})
	expect(t, got, want...)
}
