package native

import (
	"errors"
	"testing"
)

// Each waiting repeat keeps its request in memory, and a send can wait for an hour.
func TestOnlyTheLatestRepeatsWaitForASend(t *testing.T) {
	var d deduplicator
	var finish sendResult
	results := map[int]error{}
	for n, size := range []int{100, 100, 100, 100, 1 << 20} {
		d.once("id", size, func(done sendResult) { finish = done }, func(_ string, err error) { results[n] = err })
	}
	finish("queue:///q", nil)
	for n, want := range []error{errRepeated, errRepeated, nil, nil, errReusedID} {
		if err, answered := results[n]; !answered || !errors.Is(err, want) {
			t.Errorf("request %d got %v, want %v", n, err, want)
		}
	}
}
