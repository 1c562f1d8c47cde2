// Package tier lets a test declare when it runs, and with how many seeds. A test that declares nothing is a unit test.
//
// The variable TIER is unit (the default), integration or long, and each tier includes the ones before it. SEEDS and
// FIRST_SEED choose the seeds of every seeded test. ../tier.mjs does the same for JavaScript.
package tier

import (
	"fmt"
	"iter"
	"os"
	"strconv"
	"testing"
)

type level int

const (
	unit level = iota
	integration
	long
)

var levels = map[string]level{"": unit, "unit": unit, "integration": integration, "long": long}

// NeedsIntegration is the reason that Integration gives for a skip. The command gotest finds those tests by it.
const NeedsIntegration = "needs TIER=integration"

// Integration declares a test that needs other programs or a cluster's elections, or takes many seconds.
func Integration(t testing.TB) {
	t.Helper()
	if chosen() < integration {
		t.Skip(NeedsIntegration)
	}
}

// Long declares a test that only the long runs include.
func Long(t testing.TB) {
	t.Helper()
	if !IsLong() {
		t.Skip("needs TIER=long")
	}
}

// IsLong reports whether a test should take its long form.
func IsLong() bool { return chosen() == long }

// Unsupported ends a test for which this computer lacks something, such as a feature of the kernel. A long run fails,
// because it would otherwise pass without having tested anything. Any other run skips the test.
func Unsupported(t testing.TB, format string, args ...any) {
	t.Helper()
	if IsLong() {
		t.Fatalf(format, args...)
	}
	t.Skipf(format, args...)
}

// Seeds returns how many seeds a test runs: SEEDS, or else its usual number.
func Seeds(usual int) int { return number("SEEDS", usual, 1) }

// FirstSeed returns the seed with which a test begins: FIRST_SEED, or else 1.
func FirstSeed() int { return number("FIRST_SEED", 1, 0) }

// EachSeed yields the seeds of a test that counts from 0, unless FIRST_SEED is set.
func EachSeed(usual int) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		first := number("FIRST_SEED", 0, 0)
		for i := range Seeds(usual) {
			if !yield(uint64(first + i)) {
				return
			}
		}
	}
}

// Narrowed reports whether some of the usual seeds are left out. The others need not reach every kind of event.
func Narrowed(usual int) bool { return Seeds(usual) < usual || os.Getenv("FIRST_SEED") != "" }

// chosen reads TIER at each call, because the cache of `go test` misses variables that are read before the tests begin.
func chosen() level {
	name := os.Getenv("TIER")
	value, known := levels[name]
	if !known {
		exit("TIER must be unit, integration or long, got %q", name)
	}
	return value
}

func number(variable string, usual, least int) int {
	text := os.Getenv(variable)
	if text == "" {
		return usual
	}
	value, err := strconv.Atoi(text)
	if err != nil || value < least {
		exit("%s must be a whole number of at least %d, got %q", variable, least, text)
	}
	return value
}

func exit(format string, args ...any) {
	fmt.Fprintf(os.Stderr, format+"\n", args...)
	os.Exit(2)
}
