package world

import (
	"testing"

	"github.com/hyroute/hyroute/internal/machine"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/wasmtest"
	"github.com/hyroute/hyroute/runtime/engine"
)

// TestModuleGivesTheSameTraces plays worlds with the WebAssembly module in the bodies: the same bytes as with the engine
// linked in. Then the machines of a world change between the two forms as they are restored.
func TestModuleGivesTheSameTraces(t *testing.T) {
	tier.Integration(t)
	wasm := wasmtest.Module(t)
	options := machine.Options{CacheDir: t.TempDir()}
	module := Kit{
		New: func(_ string, c engine.Config) (machine.Machine, []engine.Effect, error) {
			return machine.Module(wasm, c, options)
		},
		Restore: func(snapshot []byte) (machine.Machine, error) { return machine.RestoreModule(wasm, snapshot, options) },
	}
	restored := 0
	changing := module
	changing.Every = 300
	changing.Restore = func(snapshot []byte) (machine.Machine, error) {
		if restored++; restored%2 == 0 {
			return machine.RestoreLinked(snapshot)
		}
		return machine.RestoreModule(wasm, snapshot, options)
	}
	const usualSeeds = 12
	for seed := range tier.EachSeed(usualSeeds) {
		p := Generate(seed)
		linked := Run(p, Linked(), nil)
		if linked.Failure != nil {
			t.Errorf("seed %d: linked: %v", seed, linked.Failure)
			continue
		}
		for name, kit := range map[string]Kit{"module": module, "changing": changing} {
			r := Run(p, kit, nil)
			if r.Failure != nil {
				t.Errorf("seed %d: %s: %v", seed, name, r.Failure)
			} else if r.Hash != linked.Hash {
				t.Errorf("seed %d: %s: another trace than with the linked engine", seed, name)
			}
		}
	}
	if tier.Narrowed(usualSeeds) {
		return
	}
	if restored < 10 {
		t.Errorf("only %d restores", restored)
	}
}
