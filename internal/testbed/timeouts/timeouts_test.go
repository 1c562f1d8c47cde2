package timeouts

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestAFactorIsANumberInRange(t *testing.T) {
	for text, want := range map[string]float64{"": defaultFactor, "1": 1, "2.5": 2.5, "100": 100} {
		if got, err := parseFactor(text); got != want || err != nil {
			t.Errorf("%q: got %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"0", "0.5", "-3", "101", "NaN", "Inf", "3s", " 3"} {
		if _, err := parseFactor(text); err == nil || !strings.Contains(err.Error(), strconv.Quote(text)) {
			t.Errorf("%q: got %v, want an error that names the value", text, err)
		}
	}
}

func TestScaleMultipliesByTheFactor(t *testing.T) {
	defer func(old float64) { factor = old }(factor)
	t.Setenv(variable, "2.5")
	factor = factorFromEnvironment()
	if got := Scale(2 * time.Second); got != 5*time.Second {
		t.Errorf("got %v, want 5s", got)
	}
}

func TestOnlyARaisedFactorLowersTheConcurrency(t *testing.T) {
	defer func(old float64) { factor = old }(factor)
	for given, want := range map[float64]int{minFactor: 12, defaultFactor: 12, 6: 6, 10: 3, maxFactor: 1} {
		factor = given
		if got := Concurrency(12); got != want {
			t.Errorf("factor %v: got %d, want %d", given, got, want)
		}
	}
}

func TestABadFactorStopsTheTests(t *testing.T) {
	child := exec.Command(os.Args[0], "-test.run=^$")
	child.Env = append(os.Environ(), variable+"=fast")
	out, err := child.CombinedOutput()
	if want := variable + ` must be a number from 1 to 100, got "fast"`; err == nil || !strings.Contains(string(out), want) {
		t.Errorf("got %v and %q, want a failure with %q", err, out, want)
	}
}
