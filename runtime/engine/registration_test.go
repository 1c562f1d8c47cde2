package engine

import (
	"slices"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
)

func TestTakenNameIsRetriedSteadilyBeforeBackingOff(t *testing.T) {
	e, name := bounded(t, func(*Numbers) {}), address.MustParse("hyperty://d/taken")
	events := []Event{&EndpointRegistered{Address: name}}
	var attempts []Instant
	for second := range Instant(320) {
		now := 10 + second*1000
		for _, r := range find[*RegisterEndpoint](e.Step(now, events...)) {
			if r.Address == name {
				attempts = append(attempts, second)
				e.Step(now, &RegistryAnswered{Job: r.Job, Code: codeForbidden})
			}
		}
		events = nil
	}
	var want []Instant
	for second := Instant(0); second <= 300; second += 2 {
		want = append(want, second)
	}
	want = append(want, 310)
	if !slices.Equal(attempts, want) {
		t.Errorf("attempts at %v s, want %v", attempts, want)
	}
}
