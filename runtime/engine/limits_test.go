package engine

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
)

// TestLimitsAreDocumented: every count that has an end stands in the page about them, with its value.
func TestLimitsAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/internals/client-limits.md")
	if err != nil {
		t.Fatal(err)
	}
	n := DefaultNumbers()
	elsewhere := map[string]bool{"Moves": true} // no table: how often a message follows an address
	for _, numbers := range []any{n, n.Resolver} {
		v := reflect.ValueOf(numbers)
		for i := range v.NumField() {
			name := v.Type().Field(i).Name
			if v.Field(i).Kind() == reflect.Int && !elsewhere[name] {
				documented(t, string(page), name, v.Field(i).Interface())
			}
		}
	}
	s := n.Session
	documented(t, string(page), "QueueLength", s.QueueLength)
	documented(t, string(page), "QueueBytes", s.QueueBytes)
	documented(t, string(page), "Largest", s.Largest)
	documented(t, string(page), "Sessions", s.Sessions)
	documented(t, string(page), "PeerSessions", s.PeerSessions)
	documented(t, string(page), "Dormant", s.Dormant)
}

func documented(t *testing.T, page, name string, value any) {
	t.Helper()
	if row := fmt.Sprintf("| %v `%s` |", value, name); !strings.Contains(page, row) {
		t.Errorf("there is no row with %q", row)
	}
}
