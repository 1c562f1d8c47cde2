package registry

import (
	"fmt"
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/runtime/address"
)

func TestOfflineEntriesMakeWay(t *testing.T) {
	name := func(i int) address.Address { return address.MustParse(fmt.Sprint("hyperty://a.example/n", i)) }
	runtime := func(i int) address.Address { return address.MustParse(fmt.Sprint("runtime://a.example/r", i)) }
	memory := budget.New(1 << 20)
	r := New(Config{
		Domain: "a.example", Engine: engine.NewMemory(1000), Budget: memory, Now: time.Now, ForgetAfter: time.Hour,
		After:      func(time.Duration, func()) func() bool { return func() bool { return true } },
		CutOff:     func() bool { return false },
		HasSession: func(url address.Address) bool { return url == runtime(0) || url == runtime(1) },
	})
	for i := range 100 {
		entry := &engine.Entry{URL: name(i), Runtime: runtime(i), Absent: i != 1}
		if err := r.change(entry.URL, 0, func(*engine.Entry) (*engine.Entry, error) { return entry, nil }); err != nil {
			t.Fatal(err)
		}
	}
	r.offline.review()
	if r.Len() != 100 || memory.Used() != 0 {
		t.Fatalf("an empty node keeps %d entries, which take %d bytes from others", r.Len(), memory.Used())
	}
	memory.Charge(budget.Messages, 1<<20)
	r.offline.review()
	for i, want := range map[int]bool{0: true, 1: false, 80: false, 99: true} {
		if _, err := r.Engine.Read(name(i)); (err == nil) != want {
			t.Errorf("entry %d on a full node: %v", i, err)
		}
	}
}
