package replay

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/machine"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// The snapshot has a message in flight to an offline owner, and the journal another. The current core must keep
// looking for a new owner, and settle both messages at their deadlines.
func TestStateOfRelease040WithAnOfflineOwnerResumes(t *testing.T) {
	tier.Integration(t)
	old, err := startArchived("0.4.0")
	if err != nil {
		t.Fatal(err)
	}
	defer old.close()
	call := func(name, input string) []byte {
		output, err := old.call(name, []byte(input))
		if err != nil {
			t.Fatal(err)
		}
		return bytes.Clone(output)
	}
	const route = " from=hyperty://d/a to=hyperty://d/b size=5 deadline=20000\n"
	call("open", "open runtime=runtime://d/"+strings.Repeat("a", 32)+" wall=1700000000000 seed=0000000000000001")
	call("step", "at now=1\nstub-changed stub=1 status=live\nhandle-named stub=1 handle=1 runtime=runtime://d/owner\n")
	call("step", "at now=2\nendpoint-registered address=hyperty://d/a\nmessage-posted msg=1"+route)
	call("step", "at now=3\nregistry-answered job=2 code=200 runtime=runtime://d/owner sessions=1\n")
	call("step", "at now=4\nnotice-received stub=1 handle=1 reason=1\n")
	call("step", "at now=5\nstub-changed stub=1 status=disconnected\n")
	j := Journal{Snapshot: call("snapshot", "")}
	for _, frame := range []string{"at now=6000\ntime-passed\n", "at now=6001\nmessage-posted msg=2" + route} {
		j.Steps = append(j.Steps, Step{Frame: []byte(frame), Checksum: Checksum(call("step", frame))})
	}

	result, err := Run(j, machine.RestoreLinked)
	if err != nil {
		t.Fatal(err)
	}
	defer result.Core.Close()
	step := textSteps(result.Core)
	for _, want := range []struct{ frame, effect string }{
		{"at now=7000\nstub-changed stub=1 status=live\n", "resource=hyperty://d/b\n"},
		{"at now=20002\ntime-passed\n", "settle msg=1 outcome=rejected reason=no-such-runtime"},
		{"at now=26001\ntime-passed\n", "settle msg=2 outcome=rejected reason=no-such-runtime"},
	} {
		effects, err := step([]byte(want.frame))
		if err != nil || !strings.Contains(string(effects), want.effect) {
			t.Errorf("%q gives %q, %v; want %q", want.frame, effects, err, want.effect)
		}
	}
}
