package registry

import (
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/runtime/address"
)

func TestRemovedAndRefusedEntriesLeaveNoDeadline(t *testing.T) {
	never := func(time.Duration, func()) func() bool { return func() bool { return true } }
	r := New(Config{Domain: "a.example", Engine: engine.NewMemory(1), Now: time.Now, After: never})
	set := func(name string, present bool) (accepted bool) {
		url := address.MustParse("hyperty://a.example/" + name)
		entry := map[bool]*engine.Entry{true: {URL: url, Live: true}}[present]
		return r.change(url, 0, func(*engine.Entry) (*engine.Entry, error) { return entry, nil }) == nil
	}
	if !set("a", true) || !set("a", false) || !set("b", true) || !set("b", true) || set("c", true) {
		t.Fatal("want room for exactly one entry")
	}
	if n, m := len(r.expiry.queue), len(r.expiry.watched); n != 1 || m != 1 {
		t.Errorf("one entry is watched %d and %d times", n, m)
	}
}

func TestRenewExtendsOnlyLiveEntries(t *testing.T) {
	now := time.Now()
	never := func(time.Duration, func()) func() bool { return func() bool { return true } }
	r := New(Config{Domain: "a.example", Engine: engine.NewMemory(2), Now: func() time.Time { return now }, After: never})
	runtime := address.MustParse("runtime://a.example/r")
	for name, live := range map[string]bool{"live": true, "gone": false} {
		url := address.MustParse("hyperty://a.example/" + name)
		entry := &engine.Entry{URL: url, Runtime: runtime, Live: live, Expires: time.Hour, Modified: now}
		r.change(url, 0, func(*engine.Entry) (*engine.Entry, error) { return entry, nil })
		now = now.Add(40 * time.Minute)
		r.Renew(runtime)
		now = now.Add(40 * time.Minute)
		if owner, _ := r.Registered(url); (owner == runtime) != live {
			t.Errorf("the owner of %s is %q", name, owner)
		}
	}
}

// What has ended is called disconnected from then on, also while the timer that notes it is late.
func TestExpiredBeforeTheTimer(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	e := engine.Entry{URL: address.MustParse("hyperty://a.example/x"), Runtime: address.MustParse("runtime://a.example/r"), Live: true, Expires: time.Minute, Modified: now}
	if b := string(entryBody(&e, now.Add(time.Minute-1))); !strings.HasPrefix(b, `{"code":200,`) || !strings.Contains(b, `"status":"live"`) {
		t.Error(b)
	}
	if b := string(entryBody(&e, now.Add(time.Minute))); !strings.HasPrefix(b, `{"code":408,`) || !strings.Contains(b, `"status":"disconnected"`) {
		t.Error(b)
	}
}
