package node

import (
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/internal/lag"
)

func TestARegisteredNameIsSessionlessWhenItsNodeIsLost(t *testing.T) {
	a, b, _ := newCluster(t, nil)
	owner := b.enter().announced()
	owner.expect(200, create(owner, "hyperty://"+domain+"/object", ""))
	a.until("the name is known", func() bool { return !a.node.wakeups.owner("object").IsZero() })
	runtime := a.node.wakeups.owner("object")
	isSessionless := func() bool {
		end := a.node.Excuses().Begin("object", "")
		defer end()
		return a.node.Excuses().Extend(nil, lag.Sessionless)(time.Now().Add(-time.Second)) > 0
	}
	if isSessionless() {
		t.Error("its session at another node does not count")
	}
	b.node.Close()
	a.until("the session is gone", func() bool { return !a.node.routes.hasSession(runtime) })
	if owner := a.node.wakeups.owner("object"); owner != runtime || !isSessionless() {
		t.Errorf("the name belongs to %q, and no room would wait for it", owner)
	}
}
