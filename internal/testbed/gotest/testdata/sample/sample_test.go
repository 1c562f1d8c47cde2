// Package sample has tests of each tier, which append their names to the file PLAYED.
package sample

import (
	"fmt"
	"os"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

func play(t *testing.T) {
	file, err := os.OpenFile(os.Getenv("PLAYED"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	fmt.Fprintln(file, t.Name())
	if t.Name() == os.Getenv("FAILING") {
		t.Error("failed on request")
	}
}

func TestCluster(t *testing.T) {
	tier.Integration(t)
	play(t)
}

func TestClusterSettings(t *testing.T) { play(t) }

func TestMixed(t *testing.T) {
	t.Run("unit", play)
	t.Run("a|b (c/d)"+os.Getenv("SUFFIX"), TestCluster)
}

func TestLong(t *testing.T) {
	tier.Long(t)
	play(t)
}

func TestUnsupported(t *testing.T) { tier.Unsupported(t, "needs a loop device") }
