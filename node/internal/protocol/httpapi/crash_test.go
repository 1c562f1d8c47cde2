package httpapi

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
	"github.com/hyroute/hyroute/node/internal/wallclock/wallclocktest"
)

func openKeys(t *testing.T, log *journaltest.Log) *keyTable {
	keys, err := newKeyTable(journaltest.Admission(log.Open(t)), budget.New(1<<30))
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

// callOnce makes a call that is not atomic, and runs effect if it is performed.
func callOnce(t *testing.T, keys *keyTable, key string, effect func()) *response {
	return callRoute(t, keys, &route{}, key, effect)
}

func callRoute(t *testing.T, keys *keyTable, r *route, key string, effect func()) *response {
	login, err := auth.New(nil, auth.Options{}).LoginCaller(Protocol, "", "")
	if err != nil {
		t.Fatal(err)
	}
	c := &call{request: httptest.NewRequest(http.MethodPost, "/", nil), route: r, key: key}
	c.caller = &caller{login: login}
	return keys.once(c, func() *response {
		effect()
		return jsonResponse(key)
	})
}

func TestNoCrashLetsACallTakeEffectTwice(t *testing.T) {
	log := &journaltest.Log{}
	keys := openKeys(t, log)
	var began, answered [20]int // the records stored by then
	for i := range began {
		callOnce(t, keys, fmt.Sprint(i), func() { began[i] = log.Len() })
		answered[i] = log.Len()
	}
	for stored := range log.Len() + 1 {
		keys := openKeys(t, log.CrashAt(stored))
		for i := range began {
			again := false
			got := callOnce(t, keys, fmt.Sprint(i), func() { again = true })
			known := got.status == 200 && string(got.body) == fmt.Sprintf("\"%d\"\n", i)
			unknown := got.status == interrupted.status && stored < answered[i]
			if again && began[i] <= stored || !known && !unknown {
				t.Fatalf("after %d records, call %d: performed %t, got %d %s", stored, i, again, got.status, got.body)
			}
		}
	}
}

func TestACallIsNotPerformedIfItsKeyCannotBeStored(t *testing.T) {
	log := &journaltest.Log{}
	keys, effects := openKeys(t, log), 0
	for i, status := range []int{503, 200, 200} {
		log.Full.Store(i != 1)
		if got := callOnce(t, keys, "k", func() { effects++ }); got.status != status || effects != min(i, 1) {
			t.Errorf("call %d: got %d %s after %d effects", i, got.status, got.body, effects)
		}
	}
}

func TestAKeyDoesNotKeepAFullDiskFromDeletingOrLoggingOut(t *testing.T) {
	for _, r := range routes {
		logout := strings.HasSuffix(r.pattern, "/logout") || strings.HasSuffix(r.pattern, "/renew")
		if !logout && r.method != http.MethodDelete {
			continue
		}
		log := &journaltest.Log{}
		keys, effects := openKeys(t, log), 0
		log.Full.Store(true)
		callRoute(t, keys, &r, "k", func() { effects++ })
		repeat := callRoute(t, openKeys(t, log.Crash()), &r, "k", func() { effects++ })
		if effects != 1 || repeat.status != 200 || !repeat.replayed {
			t.Errorf("%s: %d effects, and after a restart %d %s", r.pattern, effects, repeat.status, repeat.body)
		}
		log.Exhausted.Store(true)
		if got := callRoute(t, keys, &r, "other", func() {}); (got.status == 200) != logout {
			t.Errorf("%s without a reserve: got %d %s", r.pattern, got.status, got.body)
		}
	}
}

func TestAKeyIsForgottenAfterItsLifetime(t *testing.T) {
	log := &journaltest.Log{}
	keys := openKeys(t, log)
	callOnce(t, keys, "k", func() {})
	for _, c := range []struct {
		age  time.Duration
		left int
	}{{keyLifetime - time.Hour, 1}, {keyLifetime + time.Hour, 0}} {
		keys.sweep(time.Now().Add(c.age))
		if err := keys.journal.Sync(); err != nil {
			t.Fatal(err)
		}
		left, stored := len(keys.outcomes), len(openKeys(t, log.Crash()).outcomes)
		if left != c.left || stored != c.left {
			t.Errorf("after %v there are %d keys, and %d stored", c.age, left, stored)
		}
	}
}

func TestAKeyThatWasStoredWithItsQuotesIsFound(t *testing.T) {
	keys := openKeys(t, &journaltest.Log{})
	callOnce(t, keys, `"k"`, func() {})
	c := &call{request: httptest.NewRequest(http.MethodPost, "/", nil), key: "k"}
	if c.request.Header.Set(keyHeader, `"k"`); keys.outcomes[keys.identify("", c)] == nil {
		t.Error("a repeat after an upgrade would take effect again")
	}
}

func TestAStepOfTheClockForgetsNoKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, calls := &journaltest.Log{}, 0
		callOnce(t, openKeys(t, log), "key", func() { calls++ })
		clock, step := wallclocktest.New()
		step(2 * keyLifetime)
		admission := journaltest.Admission(log.Crash().Open(t))
		admission.Clock = clock
		keys, err := newKeyTable(admission, budget.New(1<<30))
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []int{1, 2} {
			time.Sleep(keyLifetime * 2 / 3)
			keys.sweep(time.Now())
			callOnce(t, keys, "key", func() { calls++ })
			if calls != want {
				t.Errorf("%d calls were performed, want %d", calls, want)
			}
		}
	})
}
