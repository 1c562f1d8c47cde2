package turn

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/stun/v4"
	"github.com/pion/turn/v5"
)

func TestDefaultLimits(t *testing.T) {
	if got, want := start(t, nil).quota.limits, (Limits{24 * time.Hour, 128, 512}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

type oneLogin struct{ ended atomic.Bool }

func (l *oneLogin) Active(string) bool { return !l.ended.Load() }

func TestCredentialsEndWithTheLogin(t *testing.T) {
	login := &oneLogin{}
	s := start(t, func(c *Config) { c.Users = login })
	issued, _ := s.Issue("a")
	refresh := &turn.RequestAttributes{Username: issued.Username, Realm: "a.example", Method: stun.MethodRefresh}
	for _, ended := range []bool{false, true} {
		login.ended.Store(ended)
		_, err := dial(t, s, issued.Username, issued.Credential).Allocate()
		if _, _, renewable := s.authenticate(refresh); (err != nil) != ended || renewable == ended {
			t.Errorf("login ended: %v; renewable: %v; a new allocation: %v", ended, renewable, err)
		}
	}
}

func TestOnlyUDPIsRelayed(t *testing.T) {
	r := loopbackRelays(t, loopback, PortRange{50000, 50009})
	_, _, listenErr := r.AllocateListener(turn.AllocateListenerConfig{Network: "tcp4"})
	_, dialErr := r.AllocateConn(turn.AllocateConnConfig{Network: "tcp4"})
	if !errors.Is(listenErr, errOnlyUDP) || !errors.Is(dialErr, errOnlyUDP) {
		t.Errorf("got %v and %v", listenErr, dialErr)
	}
}
