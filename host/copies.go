package host

import (
	"context"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
)

// decisionPause is the time between two checks of a copy while the application decides about its sender.
const decisionPause = 100 * time.Millisecond

// admitsCopy reports whether the policy accepts a user's message that a service of the node has copied. The core has
// seen only the service as its sender. admitsCopy fails only if the runtime has closed.
func (r *Runtime) admitsCopy(from, to, user string) (bool, error) {
	if !r.layers.port.policy.Load().TestsUser() {
		return true, nil
	}
	event := engine.CopyReceived{User: user}
	event.From, _ = address.Parse(from) // an invalid address meets no rule on addresses
	event.To, _ = address.Parse(to)
	var decision string
	ask := func(l *loop, job uint64) {
		asked := event
		asked.Job = job
		l.tell(&asked)
	}
	answer := func(_ *loop, e engine.Effect) bool {
		decision = e.(*engine.CopyJudged).Decision
		return true
	}
	for {
		if err := r.query(context.Background(), newQuery(ask, answer)); err != nil {
			return false, err
		}
		if decision != engine.Undecided {
			return decision == Yes, nil
		}
		time.Sleep(decisionPause)
	}
}

// admitsFromService is admitsCopy for a publication or a log entry, which has a user but no sender's address.
func (r *Runtime) admitsFromService(service, user string) (bool, error) {
	if user == "" { // the core has judged exactly that
		return true, nil
	}
	return r.admitsCopy("hyperty://"+r.Domain()+"/"+service, r.URL(), user)
}
