package fanout

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/testbed"
)

func TestBundleContainsEachRecordOnce(t *testing.T) {
	const origin = 7
	shared := []byte("an entry for all")
	b := newBundle()
	var want []bundledPacket
	for i := range uint64(100) {
		feed := &Feed{Number: i + 1, Key: bytes.Repeat([]byte{byte(i)}, feedwire.KeySize)}
		p := Packet{Feed: feed, To: Target{Stamp: 1000 + i}, Index: 3 * i, Prompt: i%2 == 0}
		p.Records = [][]byte{{byte(i)}, shared}
		b.add(p, origin)
		header := feedwire.Header{Feed: feed.Number, Origin: origin, Index: p.Index, Prompt: p.Prompt}
		want = append(want, bundledPacket{p.To.Stamp, header, feed.Key, p.Records})
	}
	if copies := bytes.Count(b.data, shared); copies != 1 {
		t.Errorf("the bundle has %d copies of the entry", copies)
	}
	testbed.Check(t, readBundle(b.data, func(p *bundledPacket) {
		if !reflect.DeepEqual(*p, want[0]) {
			t.Fatalf("got %+v, want %+v", *p, want[0])
		}
		want = want[1:]
	}))
	if len(want) > 0 {
		t.Errorf("%d packets are missing", len(want))
	}
}

func FuzzReadBundle(f *testing.F) {
	b := newBundle()
	record := []byte("record")
	b.add(Packet{Feed: &Feed{Number: 1}, Records: [][]byte{record, record}}, 1)
	for size := range len(b.data) + 1 {
		f.Add(b.data[:size])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		_ = readBundle(data, func(p *bundledPacket) {
			if len(p.records) > len(data) {
				t.Errorf("%d bytes hold %d records", len(data), len(p.records))
			}
		})
	})
}
