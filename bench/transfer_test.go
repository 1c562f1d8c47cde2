//go:build linux

package main

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/bench/internal/wan"
)

// steadyEnd is both ends of a file of 100 MB, of which 1 MB arrives each second.
type steadyEnd struct{ start time.Time }

func (e steadyEnd) Call(_ context.Context, _ string, result any, _ ...any) error {
	elapsed := time.Since(e.start)
	bytes := min(elapsed.Seconds(), 100) * 1e6
	*result.(*reading) = reading{At: inMS(elapsed), Bytes: bytes, Whole: bytes == 100e6}
	return nil
}

func (steadyEnd) Close(context.Context) error { return nil }

func TestOnlyALinkWithLossStopsAFile(t *testing.T) {
	s := settings{limit: 30 * time.Second}
	for loss, wantSeconds := range map[float64]int{0: 100, 0.01: 30} {
		synctest.Test(t, func(t *testing.T) {
			progress := 0
			watch := fileWatch{limit: s.limitOn(link{Link: wan.Link{Loss: loss}}), progressed: func() { progress++ }}
			e := steadyEnd{time.Now()}
			readings, err := watch.read(t.Context(), &pair{a: e, b: e})
			if err != nil {
				t.Fatal(err)
			}
			last := readings[len(readings)-1]
			if int(last.At/1000) != wantSeconds || last.Whole != (loss == 0) {
				t.Errorf("loss %g: the last reading is %+v, want one after %d s", loss, last, wantSeconds)
			}
			if progress != len(readings) {
				t.Errorf("loss %g: progress was reported for %d of %d readings", loss, progress, len(readings))
			}
		})
	}
}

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

func TestTransfersAreComparedWithEachLibraryAndTheOtherBuild(t *testing.T) {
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
		"| Firefox; far | 1 | 5 | - | - | - | - | - | - | - |",
		"| Go; far | 1 | 8 | - | 30 | - | 1 * | 2 | 8.00 | 4.00 |",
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
