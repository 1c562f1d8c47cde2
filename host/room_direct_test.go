package host_test

import (
	"strings"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
)

func TestMemberDoesNotDialTheNode(t *testing.T) {
	var trace testbed.Buffer
	r := connect(t, serve(t, "{}"), host.Options{Trace: &trace})
	host.Check(t, join(t, r, nil).Leave(host.TestContext(t)))
	host.Check(t, r.Close())
	recorded := trace.String()
	if !strings.Contains(recorded, "transmit") {
		t.Fatal("the trace shows no effects")
	}
	if strings.Contains(recorded, "dial-peer") {
		t.Error("a member that is alone in its room began a direct connection")
	}
}
