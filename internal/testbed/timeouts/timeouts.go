// Package timeouts scales the real-time limits of all tests by one factor, so that a busy machine does not fail them.
package timeouts

import (
	"fmt"
	"os"
	"strconv"
	"time"
)

const (
	variable      = "HYROUTE_TEST_TIMEOUT_FACTOR"
	defaultFactor = 3
	minFactor     = 1 // many limits are only a little longer than the product's timers that they wait for
	maxFactor     = 100
)

var factor = factorFromEnvironment()

// The usual limits for something that must happen, already scaled.
var (
	Short = Scale(10 * time.Second) // for a step within the test's process
	Long  = Scale(time.Minute)      // for a whole test, another process, storage or a cluster
)

// Scale multiplies a limit that only guards against a hang. It is not for a duration that a test asserts or expects to
// run out, nor for the virtual time of testing/synctest.
func Scale(limit time.Duration) time.Duration {
	return time.Duration(float64(limit) * factor)
}

// Concurrency returns how many of a test's real-time runs may share the process. It is below the usual number if the
// factor was raised. The product's own timers are not scaled, so they would run out in a process that is starved.
func Concurrency(usual int) int {
	slowdown := max(factor/defaultFactor, 1)
	return max(int(float64(usual)/slowdown), 1)
}

// factorFromEnvironment ends the process on a bad value, before any test can run with limits that nobody asked for.
func factorFromEnvironment() float64 {
	value, err := parseFactor(os.Getenv(variable))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	return value
}

func parseFactor(text string) (float64, error) {
	if text == "" {
		return defaultFactor, nil
	}
	value, err := strconv.ParseFloat(text, 64)
	if err == nil && value >= minFactor && value <= maxFactor {
		return value, nil
	}
	return 0, fmt.Errorf("%s must be a number from %d to %d, got %q", variable, minFactor, maxFactor, text)
}
