//go:build linux

package main

import (
	"strings"
	"testing"
)

func TestOnlyAWholeFilePaysForItsSetup(t *testing.T) {
	c := course{start: 1000, readings: []reading{{At: 3000, Bytes: 1e6}, {At: 5000, Bytes: 9e6}}}
	if values := c.values(); values["mbs"] != 4 || values["stopped"] != 1 {
		t.Errorf("stopped: %v", values)
	}
	c.readings[1].Whole = true
	if values := c.values(); values["mbs"] != 2.25 || values["stopped"] != 0 {
		t.Errorf("whole: %v", values)
	}
}

func TestTransfersAreComparedWithTheFasterLibraryAndTheOtherBuild(t *testing.T) {
	r := &record{}
	add := func(subject, name string, values map[string]float64) {
		r.results = append(r.results, result{Part: "transfer", Subject: subject, Case: name, Values: values})
	}
	add("trystero", "Chromium; far", map[string]float64{"mbs": 1, "stopped": 1})
	add("peerjs", "Chromium; far", map[string]float64{"mbs": 2})
	add("hyroute-direct", "Firefox; far", map[string]float64{"mbs": 5})
	add("hyroute-direct", "Go; far", map[string]float64{"mbs": 8, "chat": 30})
	add("hyroute-direct", "Go; far"+otherBuild, map[string]float64{"mbs": 10, "chat": 20})
	var text strings.Builder
	r.print(&text)
	for _, want := range []string{
		"| Firefox; far | 1 | 5 | - | - | - | - | - | - |",
		"| Go; far | 1 | 8 | - | 30 | - | 1 * | 2 | 4.00 |",
		"| hyroute direct; Go; far | 1 | 8 | 10 | 0.80 | 30.0 | 20.0 | 1.50 |",
	} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("no %q in\n%s", want, text.String())
		}
	}
}

func TestParseLinks(t *testing.T) {
	links, err := parseLinks("100, 100/1.5,20/0/20,loopback", 200)
	want := []string{
		"100 ms, 0% loss, 200 Mbit/s", "100 ms, 1.5% loss, 200 Mbit/s", "20 ms, 0% loss, 20 Mbit/s", "loopback",
	}
	if err != nil || len(links) != len(want) {
		t.Fatal(links, err)
	}
	for i, l := range links {
		if l.String() != want[i] {
			t.Errorf("got %v, want %s", l, want[i])
		}
	}
	for _, bad := range []string{"far", "-1", "20/100", "20/0/20/1", "20,"} {
		if _, err := parseLinks(bad, 200); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}
