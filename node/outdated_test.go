package node

import (
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/protocol"
	"github.com/hyroute/hyroute/runtime/address"
)

func TestAnOpenNeedsAProtocolThatTheNodeServes(t *testing.T) {
	w := newWorld(t, nil)
	for claim, code := range map[string]int{`"protocol":2`: 200, `"recheck":true`: 200, `"marks":true`: 400} {
		u := w.dial(true)
		body := u.expect(code, strings.Replace(u.openMessage("open", ""), `"protocol":2`, claim, 1))
		if code == 400 && body["desc"] != protocol.OldClient {
			t.Errorf("%s: got %v", claim, body)
		}
	}
}

func TestAnOutdatedClientIsToldWhenItResumesAtAnyNode(t *testing.T) {
	a, b, _ := newCluster(t, nil)
	for _, service := range []*world{a, b} {
		u := a.enter().announced()
		service.node.RefuseOutdated(address.MustParse(u.url))
		if code := u.closed(); code != websocket.StatusPolicyViolation {
			t.Errorf("closed with %d", code)
		}
		next := u.again()
		resume := strings.Replace(next.openMessage("re-open", u.token), `"protocol"`, `"orOpen":true,"protocol"`, 1)
		if body := next.expect(400, resume); body["desc"] != protocol.OldClient {
			t.Errorf("got %v", body)
		}
		u.again().open(u.key) // the upgraded program has the same key
	}
}
