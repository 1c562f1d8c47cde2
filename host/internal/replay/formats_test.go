package replay

import (
	"encoding/hex"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/machine"
	"github.com/hyroute/hyroute/runtime/frame"
)

var record = flag.Bool("record", false, "have the archived cores write the snapshots in testdata")

const (
	aliceToBob = " from=hyperty://a.example/alice to=hyperty://a.example/bob"
	bobToAlice = " from=hyperty://a.example/bob to=hyperty://a.example/alice"
	toHerself  = " from=hyperty://a.example/alice to=hyperty://a.example/alice"

	// aliceListens precedes the frames of each snapshot.
	aliceListens = "at now=1\nendpoint-registered address=hyperty://a.example/alice\n" +
		"stub-changed stub=1 status=live\nregistry-answered job=1 code=200\n" +
		"handle-named stub=1 handle=1 runtime=runtime://a.example/r9\n"
	// bobSends opens a session from r9 with a message of 7 bytes from bob to alice.
	bobSends = "frame-received stub=1 handle=1 frame=1 head=" +
		"40617218bcfe5686081000000000000000000000000000000000000000010080100000810000000000000102080017" +
		"687970657274793a2f2f612e6578616d706c652f626f6219687970657274793a2f2f612e6578616d706c652f616c696365030007" +
		" size=7\n"
	bobIsAtR9 = "registry-answered job=2 code=200 runtime=runtime://a.example/r9 sessions=1\n"
)

// A restored is the current core in the state that a release has stored.
type restored struct {
	t    *testing.T
	step stepFunc
}

// restoreFrom restores the snapshot that a release has taken after the frames. The frames run only with -record.
func restoreFrom(t *testing.T, release, name string, frames ...string) restored {
	t.Helper()
	path := filepath.Join("testdata", release+"-"+name+".snapshot")
	if *record {
		recordSnapshot(t, release, path, frames)
	}
	snapshot, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	core, err := machine.RestoreLinked(snapshot)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { core.Close() })
	return restored{t, textSteps(core)}
}

func recordSnapshot(t *testing.T, release, path string, frames []string) {
	old, err := startArchived(release)
	if err != nil {
		t.Fatal(err)
	}
	defer old.close()
	call := func(name, input string) []byte {
		output, err := old.call(name, []byte(input))
		if err != nil {
			t.Fatal(err)
		}
		return output
	}
	call("open", "open runtime=runtime://a.example/r1 wall=1700000000000 seed=0123456789abcdef")
	for _, input := range append([]string{aliceListens}, frames...) {
		t.Logf("%s----\n%s", input, call("step", input))
	}
	if err := os.WriteFile(path, call("snapshot", ""), 0o644); err != nil {
		t.Fatal(err)
	}
}

// expect runs a frame, checks that its effects include these lines, and returns them all.
func (r restored) expect(input string, lines ...string) string {
	r.t.Helper()
	effects, err := r.step([]byte(input))
	if err != nil {
		r.t.Fatal(err)
	}
	for _, line := range lines {
		if !slices.Contains(strings.Split(string(effects), "\n"), line) {
			r.t.Fatalf("%sgives\n%swithout %q", input, effects, line)
		}
	}
	return string(effects)
}

// Format 7 has the time of acceptance where later ones say whether a message is a response. A response would not ask
// for an acknowledgement at once.
func TestAQueuedMessageOfFormat7IsNoResponse(t *testing.T) {
	core := restoreFrom(t, "0.1.0", "queued",
		"at now=200\nstub-blocked stub=1\nmessage-posted msg=1"+aliceToBob+" size=5\n", "at now=210\n"+bobIsAtR9)
	effects := core.expect("at now=300\nstub-writable stub=1\n")
	sent := regexp.MustCompile(`(?m)^transmit stub=1 handle=1 head=(\w+) parts=1:0:5$`).FindStringSubmatch(effects)
	if sent == nil {
		t.Fatalf("the message is not sent:\n%s", effects)
	}
	head, err := hex.DecodeString(sent[1])
	if err != nil {
		t.Fatal(err)
	}
	if header, err := frame.Read(head, 5); err != nil || !header.AckNow {
		t.Errorf("the frame has no ACK-NOW: %+v, %v", header, err)
	}
}

func TestAMessageThatFormat7HeldWithALookupArrivesOnceItsSenderIsConfirmed(t *testing.T) {
	core := restoreFrom(t, "0.1.0", "unconfirmed", "at now=200\n"+bobSends)
	core.expect("at now=300\n"+bobIsAtR9, "deliver delivery=1 session=2 first=2 last=2"+bobToAlice+" path=relay")
}

// Format 7 does not name the listener of a local or plain delivery.
func TestOpenDeliveriesOfFormat7CanEnd(t *testing.T) {
	core := restoreFrom(t, "0.1.0", "deliveries",
		"at now=200\nmessage-posted msg=1"+toHerself+" size=5\njson-received json=1 stub=1"+bobToAlice+"\n")
	core.expect("at now=300\ndelivery-taken delivery=1\n", "settle msg=1 outcome=delivered")
	core.expect("at now=301\ndelivery-refused delivery=2 reason=no-listener\n", "discard json=1 reason=no-listener")
}

// Release 0.1.0 took a pattern without the operator like.
func TestInvalidRulesOfFormat7RefuseAllUntilTheyAreReplaced(t *testing.T) {
	core := restoreFrom(t, "0.1.0", "rules",
		"at now=200\n"+`policy-given job=1 rules={"message":{"rules":[{"condition":`+
			`{"attribute":"domain","operator":"equals","params":"*.example"},"decision":false}]}}`+"\n")
	core.expect("at now=300\nmessage-posted msg=1"+toHerself+" size=5\njson-received json=1 stub=1"+bobToAlice+"\n",
		"settle msg=1 outcome=rejected reason=refused", "discard json=1 reason=refused")
	core.expect("at now=400\nrestored wall=1700000001000 seed=0000000000000001\npolicy-given job=1\n" +
		"endpoint-registered address=hyperty://a.example/alice\n")
	core.expect("at now=500\nmessage-posted msg=2"+toHerself+" size=5\n",
		"deliver delivery=1 msg=2"+toHerself+" path=local")
}

// Before format 11, a held message has no user.
func TestMessagesWithoutAUserStillAwaitTheApplication(t *testing.T) {
	for _, release := range []string{"0.1.0", "0.2.0"} {
		t.Run(release, func(t *testing.T) {
			core := restoreFrom(t, release, "asked",
				"at now=200\n"+`policy-given job=1 rules={"message":{"rules":[{"decision":"ask"}]}}`+"\n"+bobSends,
				"at now=210\n"+bobIsAtR9, "at now=220\njson-received json=1 stub=1"+bobToAlice+"\n")
			core.expect("at now=300\napplication-answered job=3 decision=yes\n",
				"deliver delivery=1 session=2 first=2 last=2"+bobToAlice+" path=relay",
				"deliver delivery=2 json=1"+bobToAlice+" path=relay")
		})
	}
}
