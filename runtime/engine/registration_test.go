package engine

import (
	"slices"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
)

func TestTakenNameIsRetriedWithoutBackoff(t *testing.T) {
	e, name := bounded(t, func(*Numbers) {}), address.MustParse("hyperty://d/taken")
	events := []Event{&EndpointRegistered{Address: name}}
	var attempts []Instant
	for second := range Instant(20) {
		now := 10 + second*1000
		for _, r := range find[*RegisterEndpoint](e.Step(now, events...)) {
			if r.Address == name {
				attempts = append(attempts, second)
				e.Step(now, &RegistryAnswered{Job: r.Job, Code: codeForbidden})
			}
		}
		events = nil
	}
	if want := []Instant{0, 2, 4, 6, 8, 10, 12, 14, 16, 18}; !slices.Equal(attempts, want) {
		t.Errorf("attempts at %v s, want %v", attempts, want)
	}
}
