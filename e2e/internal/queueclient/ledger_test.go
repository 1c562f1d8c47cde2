package queueclient

import (
	"fmt"
	"slices"
	"testing"
)

func TestLedgerFindsEachFault(t *testing.T) {
	var l Ledger
	for id, marks := range map[string][]bool{
		"fine": {false}, "marked": {false, true}, "lost": {}, "unmarked": {false, false}, "once": {false, true},
	} {
		l.Confirmed(id+" padding", id == "once")
		for _, mark := range marks {
			l.Delivered(id, mark)
		}
	}
	b := l.Balance()
	slices.Sort(b.Duplicated)
	if got, want := fmt.Sprint(b), "{5 1 [lost] [once unmarked]}"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
