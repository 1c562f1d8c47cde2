package server

import (
	"testing"

	"github.com/hyroute/hyroute/host"
)

func TestOneAttemptRunsNoJobTwiceAfterACrashOfTheNode(t *testing.T) {
	const yaml = "addressSettings: [{match: jobs, maxDeliveryAttempts: 1, deadLetter: 'queue:///dead'}]"
	connect := func(n *testNode) *host.Runtime {
		me := must(host.Connect(t.Context(), n.URL(), host.Options{NoDirect: true}))
		t.Cleanup(func() { me.Close() })
		return me
	}
	dir := t.TempDir()
	me := connect(start(t, yaml, withData(dir)))
	check(t, me.Queue("jobs").Send(t.Context(), "begun"))
	check(t, me.Queue("jobs").Send(t.Context(), "waiting"))
	jobs, dead := make(chan *host.Delivered, 2), make(chan *host.Delivered, 2)
	must(me.Queue("jobs").Consume(t.Context(), func(d *host.Delivered) error {
		jobs <- d
		<-t.Context().Done()
		return nil
	}))
	receive(t, jobs)

	me = connect(start(t, yaml, withData(copyFolder(t, dir))))
	for queue, to := range map[string]chan *host.Delivered{"jobs": jobs, "dead": dead} {
		must(me.Queue(queue).Consume(t.Context(), func(d *host.Delivered) error {
			to <- d
			return nil
		}))
	}
	contains(t, receive(t, jobs).Text(), "waiting")
	contains(t, receive(t, dead).Text(), "begun")
}
