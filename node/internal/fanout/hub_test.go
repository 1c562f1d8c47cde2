package fanout

import (
	"slices"
	"testing"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/runtime/address"
)

type reports []uint64

func (r *reports) Reported(index uint64, _ bool) { *r = append(*r, index) }
func (r *reports) Refused()                      {}

func TestOnlyTheMemberReportsAndOnlyWhileItsFeedIsOpen(t *testing.T) {
	hub, err := New(nil, nil)
	testbed.Check(t, err)
	member, err := address.Parse("runtime://example.org/member")
	testbed.Check(t, err)
	var got reports
	feed := hub.Open(member, true, &got)
	report := func(origin, index uint64) []byte {
		return feedwire.Header{Feed: feed.Number, Origin: origin, Index: index}.Append(nil)
	}
	testbed.Check(t, hub.Report(member.String(), report(0, 1)))
	testbed.Check(t, hub.Report("runtime://example.org/other", report(0, 2)))
	testbed.Check(t, hub.Report(member.String(), report(9, 3)))
	for _, malformed := range [][]byte{report(0, 4)[:5], append(report(0, 5), 0)} {
		if hub.Report(member.String(), malformed) == nil {
			t.Errorf("the report %x was accepted", malformed)
		}
	}
	hub.Close(feed)
	testbed.Check(t, hub.Report(member.String(), report(0, 6)))
	if !slices.Equal(got, reports{1}) {
		t.Errorf("got the reports %v", got)
	}
}
