//go:build unix

package nonblocking

import (
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
)

func TestPendingSeesBytesAndLeavesThem(t *testing.T) {
	near, far := connect(t)
	if Pending(near) {
		t.Error("bytes are pending before any were sent")
	}
	_, err := far.Write([]byte("ab"))
	testbed.Check(t, err)
	for _, want := range []byte("ab") {
		got := make([]byte, 1)
		if _, err := near.Read(got); err != nil || got[0] != want {
			t.Fatalf("read %q, %v", got, err)
		}
		if pending := Pending(near); pending != (want == 'a') {
			t.Errorf("after %q, Pending is %v", got, pending)
		}
	}
}
