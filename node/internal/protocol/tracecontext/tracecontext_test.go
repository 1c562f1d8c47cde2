package tracecontext

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

var (
	traceID     = strings.Repeat("a", 32)
	parentID    = strings.Repeat("b", 16)
	validParent = "00-" + traceID + "-" + parentID + "-01"
)

// passed returns what both directions pass on.
func passed(t *testing.T, parent, state string) map[string]string {
	given := map[string]string{parentKey: parent, stateKey: state}
	out := FromMessage(func(key string) string { return given[key] }, "")
	in := ToMessage(http.Header{"Traceparent": {parent}, "Tracestate": {state}}, nil)
	if fmt.Sprint(in) != fmt.Sprint(out) {
		t.Errorf("a message gets %v, and a webhook %v", in, out)
	}
	got := map[string]string{}
	for _, header := range out {
		got[header[0]] = header[1]
	}
	return got
}

func TestOnlyAValidParentIsPassedOn(t *testing.T) {
	later := "01" + validParent[2:]
	for parent, valid := range map[string]bool{
		validParent: true, later: true, later + "-more": true,
		validParent + "-more": false, validParent + "-": false, later + "more": false, "ff" + validParent[2:]: false,
		strings.ToUpper(validParent): false, strings.ReplaceAll(validParent, "a", "0"): false,
		strings.ReplaceAll(validParent, "b", "0"): false, "": false,
	} {
		if got := passed(t, parent, "a=1"); valid && got[parentKey] != parent || !valid && len(got) > 0 {
			t.Errorf("%q: got %v", parent, got)
		}
	}
}

func TestAStateIsCutBetweenEntries(t *testing.T) {
	entries := func(count, size int) string {
		var all []string
		for i := range count {
			all = append(all, fmt.Sprintf("k%02d=%s", i, strings.Repeat("x", size-4)))
		}
		return strings.Join(all, ",")
	}
	large := "large=" + strings.Repeat("x", 200)
	for state, want := range map[string]string{
		"a=1 ,\t,t@b= 2": "a=1,t@b= 2", "a=1,a=2": "a=1",
		"A=1": "", "a": "", "a=": "", "a=1=2": "", "a=1,b=\n": "", "a=" + strings.Repeat("x", 257): "",
		entries(9, 56): entries(9, 56), entries(12, 56): entries(9, 56), entries(33, 5): entries(32, 5),
		large + ",a=1": large + ",a=1", large + "," + entries(8, 56): entries(8, 56),
	} {
		if got := passed(t, validParent, state); got[stateKey] != want || got[parentKey] != validParent {
			t.Errorf("%q: got %v", state, got)
		}
	}
}
