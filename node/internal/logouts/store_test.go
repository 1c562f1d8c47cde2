package logouts

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

const secret = "a-secret-that-only-these-tests-use"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type node struct {
	*Store
	auth   *auth.Authenticator
	memory *budget.Budget
}

func rules(maxAge time.Duration) *auth.Rules {
	config := destinations.Config{Auth: destinations.Auth{JWT: &destinations.JWT{Secret: secret, MaxAge: maxAge}}}
	return must(auth.NewRules("localhost", config))
}

func start(t *testing.T, log *journaltest.Log, maxAge time.Duration) node {
	n := node{auth: auth.New(rules(maxAge), auth.Options{}), memory: budget.New(1 << 30)}
	table := NewTable(n.auth.Logouts(), n.memory, nil)
	n.Store = must(Open(table, journaltest.Admission(log.Open(t))))
	go table.Run(t.Context())
	go n.Run(t.Context())
	return n
}

func newToken() string {
	return must(auth.Token{User: "ann", Expires: time.Now().Add(1000 * time.Hour)}.Sign([]byte(secret)))
}

func (n node) admits(token string) bool {
	login, err := n.auth.LoginCaller("test", token, "")
	if err == nil {
		login.Close()
	}
	return err == nil
}

// kept is how many logouts outlast auth.jwt.maxAge.
const kept = 4096

// logOutOthers displaces the earlier logouts from those that are kept.
func (n node) logOutOthers() {
	for i := range kept {
		n.table.add(strconv.Itoa(i), time.Now())
	}
}

func signed(claims jwt.MapClaims) string {
	claims["exp"] = time.Now().Add(1000 * time.Hour).Unix()
	return must(jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret)))
}

func TestAnOldTokenNeverWorksAgainAndOldLogoutsAreBounded(t *testing.T) {
	tier.Integration(t)
	for _, maxAge := range []time.Duration{0, 10 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			log := &journaltest.Log{}
			n := start(t, log, maxAge)
			var old []string
			for range 3 { // at several fractions of a second
				old = append(old, newToken())
				if must(0, n.LogOut("ann")); !n.admits(newToken()) {
					t.Error("a new token is refused")
				}
				time.Sleep(499 * time.Millisecond)
			}
			n.logOutOthers()
			for range 30 {
				restarted := start(t, log.Crash(), maxAge)
				for _, token := range old {
					if n.admits(token) || restarted.admits(token) {
						t.Fatalf("with maxAge %v, an old token works at %v", maxAge, time.Now())
					}
				}
				time.Sleep(30 * time.Second)
			}
			known := start(t, log.Crash(), 0).table.known.All()
			maps.DeleteFunc(known, func(name string, _ time.Time) bool { return isMarker(name) })
			want, wantMemory := kept, 0
			if maxAge == 0 {
				want++
			}
			for user := range known {
				wantMemory += cost(user)
			}
			if memory := n.memory.UsedBy(budget.API); len(known) != want || int(memory) != wantMemory {
				t.Errorf("with maxAge %v, %d logouts are stored, and take %d bytes", maxAge, len(known), memory)
			}
		})
	}
}

func TestRaisingOrRemovingMaxAgeRevivesNoToken(t *testing.T) {
	for _, c := range []struct {
		raised    time.Duration
		forgotten bool
	}{{0, false}, {0, true}, {100 * time.Hour, false}, {100 * time.Hour, true}} {
		synctest.Test(t, func(t *testing.T) {
			log := &journaltest.Log{}
			old := []string{newToken(), signed(jwt.MapClaims{"sub": "ann"}),
				signed(jwt.MapClaims{"sub": "ann", "iat": time.Now().UnixMilli()})}
			n := start(t, log, 3*time.Minute)
			must(0, n.LogOut("ann"))
			later := newToken()
			if c.forgotten {
				n.logOutOthers()
			}
			check := func(n node) {
				if i := slices.IndexFunc(old, n.admits); i >= 0 || !n.admits(later) {
					t.Fatalf("%+v at %v: old token %d works, or the later one does not", c, time.Now(), i)
				}
			}
			for range 12 { // before, while and after maxAge passes
				check(start(t, log.Crash(), c.raised))
				time.Sleep(30 * time.Second)
			}
			if forgotten := n.table.known.At("ann").IsZero(); forgotten != c.forgotten {
				t.Fatalf("%+v: the logout was forgotten: %t", c, forgotten)
			}
			n.auth.Apply(rules(c.raised))
			check(n)
			if admitted := n.admits(signed(jwt.MapClaims{"sub": "bob"})); admitted != (c.raised == 0 && !c.forgotten) {
				t.Errorf("%+v: another user's token without iat works: %t", c, admitted)
			}
		})
	}
}

func TestTheMarkerOfRelease040AdmitsTokensWithoutIssueTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, old := start(t, &journaltest.Log{}, 0), newToken()
		n.table.add(auth.ForgottenLogouts, time.Now())
		time.Sleep(time.Minute)
		if n.admits(old) || !n.admits(signed(jwt.MapClaims{"sub": "bob"})) {
			t.Error("the old token works, or the one without iat does not")
		}
	})
}

func TestAForgottenLogoutFromAWrongClockLocksNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, &journaltest.Log{}, 10*time.Minute)
		n.table.add(auth.ForgottenLogouts, time.Now().Add(24*time.Hour))
		if !n.admits(newToken()) {
			t.Error("a new token is refused")
		}
	})
}

func TestALogoutFromAFastClockRefusesOnlyEarlierTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, first := &journaltest.Log{}, newToken()
		n := start(t, log, 0)
		n.table.add("ann", time.Now().Add(time.Hour))
		time.Sleep(time.Second)
		second := newToken()
		if n.admits(first) || !n.admits(second) {
			t.Error("the earlier token works, or the later one does not")
		}
		must(0, n.LogOut("ann"))
		for _, n := range []node{n, start(t, log.Crash(), 0)} {
			if n.admits(first) || n.admits(second) || !n.admits(newToken()) {
				t.Error("after another logout, an earlier token works, or a new one does not")
			}
		}
	})
}

func TestOnAFullDiskALogoutHoldsAndIsStoredLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, old := &journaltest.Log{}, newToken()
		n := start(t, log, 0)
		log.Exhausted.Store(true)
		if err := n.LogOut("ann"); !errors.Is(err, journal.ErrDiskFull) || n.admits(old) {
			t.Errorf("got %v, and the token works: %t", err, n.admits(old))
		}
		log.Exhausted.Store(false)
		if time.Sleep(2 * sweepInterval); start(t, log.Crash(), 0).admits(old) {
			t.Error("the logout was not stored")
		}
	})
}
