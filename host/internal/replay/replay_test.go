package replay

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"

	"github.com/hyroute/hyroute/internal/machine"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/engine"
)

// compilationCache outlasts the run if it can, because a released core takes seconds to compile and never changes.
func compilationCache() wazero.CompilationCache {
	folder, err := os.UserCacheDir()
	if err != nil {
		return wazero.NewCompilationCache()
	}
	// In a test binary, wazero does not know its own version.
	modules, err := os.ReadFile("../../../go.mod")
	if err != nil {
		return wazero.NewCompilationCache()
	}
	version := regexp.MustCompile(`wazero v\S+`).FindString(string(modules))
	cache, err := wazero.NewCompilationCacheWithDir(filepath.Join(folder, "hyroute", version))
	if err != nil {
		return wazero.NewCompilationCache()
	}
	return cache
}

func init() {
	cached := runtimeConfig().WithCompilationCache(compilationCache())
	runtimeConfig = func() wazero.RuntimeConfig { return cached }
}

// releasedJournal has an archived core deliver a local message.
func releasedJournal(t *testing.T, release string) Journal {
	core, err := startArchived(release)
	if err != nil {
		t.Fatal(err)
	}
	defer core.close()
	call := func(name, input string) []byte {
		output, err := core.call(name, []byte(input))
		if err != nil {
			t.Fatal(err)
		}
		return bytes.Clone(output)
	}
	call("open", "open runtime=runtime://a.example/"+strings.Repeat("a", 32)+" wall=1700000000000 seed=0000000000000001")
	j := Journal{Snapshot: call("snapshot", "")}
	for _, frame := range []string{
		"at now=1\nendpoint-registered address=hyperty://a.example/a\n",
		"at now=2\nmessage-posted msg=1 from=hyperty://a.example/a to=hyperty://a.example/a size=5\n",
		"at now=3\ndelivery-taken delivery=1\n",
	} {
		j.Steps = append(j.Steps, Step{Frame: []byte(frame), Checksum: Checksum(call("step", frame))})
	}
	return j
}

// changedCore stands for a later version whose logic differs: it delivers nothing.
type changedCore struct{ machine.Machine }

func (changedCore) Step(engine.Instant, ...engine.Event) ([]engine.Effect, error) { return nil, nil }

func restoreChanged(snapshot []byte) (machine.Machine, error) {
	core, err := machine.RestoreLinked(snapshot)
	return changedCore{core}, err
}

func TestJournalIsReplayedByACoreThatReproducesIt(t *testing.T) {
	tier.Integration(t)
	j := releasedJournal(t, firstRelease)
	for name, test := range map[string]struct {
		restore             func([]byte) (machine.Machine, error)
		unchecked, migrated bool
	}{
		"same logic":    {restore: machine.RestoreLinked},
		"changed logic": {restore: restoreChanged, migrated: true},
		"no checksums":  {restore: restoreChanged, unchecked: true, migrated: true},
	} {
		result, err := Run(Journal{j.Snapshot, j.Steps, test.unchecked}, test.restore)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		const want = "settle msg=1 outcome=delivered\nrelease msg=1\n"
		if result.Migrated != test.migrated || string(result.Effects[2]) != want {
			t.Errorf("%s: migrated %t, effects %q", name, result.Migrated, result.Effects)
		}
	}

	j.Steps[1].Checksum++
	if _, err := Run(j, machine.RestoreLinked); !errors.Is(err, ErrOtherVersion) {
		t.Errorf("a journal that no core reproduces: %v", err)
	}
}

func TestJournalOfTheLastReleaseOutlivesAChangedCore(t *testing.T) {
	tier.Integration(t)
	result, err := Run(releasedJournal(t, releases()[0]), restoreChanged)
	if err != nil || !result.Migrated || !bytes.HasPrefix(result.Effects[2], []byte("settle msg=1 outcome=delivered")) {
		t.Errorf("got %+v, %v", result, err)
	}
}

func TestTheSnapshotsReleaseIsTriedFirst(t *testing.T) {
	tier.Integration(t)
	for _, release := range releases() {
		order := likelyWriters(releasedJournal(t, release).Snapshot)
		if order[0] != release || len(order) != len(releases()) {
			t.Errorf("a journal of %s is tried on %v; see releaseOfFormat", release, order)
		}
	}
}
