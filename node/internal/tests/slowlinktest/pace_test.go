package slowlinktest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/server"
)

func TestDistantHandlerSetsThePace(t *testing.T) {
	const count, work, roundTrip = 1500, 4 * time.Millisecond, 1400 * time.Millisecond
	eachKind(t, func(t *testing.T, kind consumerKind) {
		node := bubble.Start(t, server.Config{})
		backend := node.Connect(host.Options{})
		far, _ := connectFar(node, roundTrip)
		var begun record[time.Time]
		kind.consume(t, far, func(*host.Delivered) {
			begun.add(time.Now())
			time.Sleep(work)
		})
		start := time.Now()
		for n := range count {
			kind.send(t, backend, n, host.Properties{})
		}
		time.Sleep(time.Minute)
		times := begun.all()
		if len(times) != count {
			t.Fatalf("the handler ran %d times", len(times))
		}
		firstBurst := roundTrip
		if kind == feedKind { // its first packets have one message each, and it limits their number
			firstBurst += roundTrip / 2
		}
		if took := times[63].Sub(start); took > firstBurst {
			t.Errorf("the first 64 took %v", took)
		}
		if took := times[count-1].Sub(times[0]); took > count*work+4*roundTrip {
			t.Errorf("%v of work took %v", count*work, took)
		}
	}, feedKind, durableKind, queueKind)
}

func TestSlowWorkerSharesItsJobs(t *testing.T) {
	cases := map[string]struct{ groups, size int }{"small": {}, "groups": {groups: 10}, "large": {size: 600_000}}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			eachKind(t, func(t *testing.T, kind consumerKind) {
				node := bubble.Start(t, server.Config{})
				backend := node.Connect(host.Options{})
				for n := range 20 {
					var p host.Properties
					if c.groups > 0 {
						p.Group = fmt.Sprint(n % c.groups)
					}
					kind.send(t, backend, fmt.Sprint(n)+strings.Repeat(" ", c.size), p)
				}
				var done record[int]
				var byWorker [2]record[int]
				for i := range byWorker {
					worker, _ := connectFar(node, 10*time.Millisecond)
					kind.consume(t, worker, func(m *host.Delivered) {
						n, _ := strconv.Atoi(strings.TrimSpace(m.Text()))
						early := c.groups > 0 && n >= c.groups && !slices.Contains(done.all(), n-c.groups)
						if m.Redelivered || early {
							t.Errorf("job %d: redelivered %v, out of order %v", n, m.Redelivered, early)
						}
						byWorker[i].add(n)
						time.Sleep(2 * time.Second)
						done.add(n)
					})
					time.Sleep(1500 * time.Millisecond)
				}
				time.Sleep(time.Minute)
				first, second := byWorker[0].all(), byWorker[1].all()
				if len(first)+len(second) != 20 || min(len(first), len(second)) < 7 {
					t.Errorf("the workers ran %v and %v", first, second)
				}
			}, queueKind, consumerKind{"concurrent", true, poolKind.options})
		})
	}
}

// Jobs are on their way whenever the worker gives some back.
func TestGivingBackKeepsTheOrder(t *testing.T) {
	const size = 10_000
	eachKind(t, func(t *testing.T, kind consumerKind) {
		node := bubble.Start(t, server.Config{})
		backend := node.Connect(host.Options{})
		worker, router := connectFar(node, 200*time.Millisecond)
		var got record[string]
		var want []string
		kind.consume(t, worker, func(m *host.Delivered) {
			got.add(strings.TrimSpace(m.Text()))
			if strings.HasSuffix(m.Text(), "0") {
				time.Sleep(3 * time.Second)
			}
		})
		for n := range 60 {
			want = append(want, fmt.Sprint(n))
			kind.send(t, backend, strings.Repeat(" ", size)+want[n], host.Properties{})
			time.Sleep(50 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		if !slices.Equal(got.all(), want) {
			t.Errorf("the worker ran %v", got.all())
		}
		if copies := int(router.Down.Bytes() / size); copies < len(want)+10 {
			t.Errorf("the node sent %d jobs, so the worker gave back too few", copies)
		}
	}, queueKind)
}
