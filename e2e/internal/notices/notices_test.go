package notices_test

import (
	"reflect"
	"testing"

	"github.com/hyroute/hyroute/e2e/internal/notices"
	"github.com/hyroute/hyroute/internal/testbed/history"
)

func TestResetsAndGapsAreRead(t *testing.T) {
	var got []history.Record
	w := &notices.Writer{End: "me", Log: func(r history.Record) { got = append(got, r) }}
	const peer = "runtime://localhost/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	for _, block := range []string{
		"\nat now=5\ntime-passed\n----\nwake at=7\n",
		"\nat now=7\ntime-passed\n----\nsession-reset peer=" + peer + " session=3 doubt=2 reason=peer-lost-state\ngap peer=" + peer + " session=4\nwake at=9\n",
	} {
		if n, err := w.Write([]byte(block)); err != nil || n != len(block) {
			t.Fatalf("%d %v", n, err)
		}
	}
	got = notices.InOrder(got)
	want := []history.Record{
		{Kind: history.Reset, End: "me", Peer: peer, Session: 3},
		{Kind: history.Gap, End: "me", Peer: peer, Session: 4},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v", got)
	}
}

func TestDeliveriesStandWhereTheyWereHandedOver(t *testing.T) {
	const (
		peer = "runtime://localhost/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
		from = "hyperty://localhost/a"
		to   = "hyperty://localhost/b"
	)
	var log []history.Record
	w := &notices.Writer{End: "me", Log: func(r history.Record) { log = append(log, r) }}
	deliver := "deliver delivery=1 session=2 first=1 last=1 from=" + from + " to=" + to + " path=relay\n"
	for _, block := range []string{"\nat now=1\n----\n" + deliver, "\nat now=2\n----\ngap peer=" + peer + " session=4\n" + deliver} {
		if _, err := w.Write([]byte(block)); err != nil {
			t.Fatal(err)
		}
	}
	first := history.Record{Kind: history.Delivered, End: "me", Message: "1", From: from, To: to}
	second, third := first, first
	second.Message, third.Message = "2", "no mark"
	got := notices.InOrder(append(log, first, second, third))
	want := []history.Record{first, {Kind: history.Gap, End: "me", Peer: peer, Session: 4}, second, third}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v", got)
	}
}
