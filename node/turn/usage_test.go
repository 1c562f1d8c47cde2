package turn

import (
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/stun/v4"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/turnrest"
)

func TestEachRefusalIsCountedAndLogged(t *testing.T) {
	taken, err := net.ListenPacket("udp4", "127.0.0.1:0")
	testbed.Check(t, err)
	defer taken.Close()
	port := taken.LocalAddr().(*net.UDPAddr).AddrPort().Port()
	loggedOut := &oneLogin{}
	loggedOut.ended.Store(true)

	for reason, test := range map[refusalReason]struct {
		change          func(*Config)
		earlier         int // allocations
		lifetime        time.Duration
		passwordChanged string
	}{
		refusedPorts:        {change: func(c *Config) { c.Ports = PortRange{port, port} }},
		refusedUserQuota:    {change: func(c *Config) { c.Limits.PerUser = 1 }, earlier: 1},
		refusedAddressQuota: {change: func(c *Config) { c.Limits.PerAddress = 1 }, earlier: 1},
		refusedLoginEnded:   {change: func(c *Config) { c.Users = loggedOut }},
		refusedUnsupported:  {change: func(c *Config) { c.IP = prefixes("::1/128")[0].Addr() }},
		refusedExpired:      {lifetime: -2 * time.Hour},
		refusedCredentials:  {passwordChanged: "x"},
	} {
		t.Run(string(reason), func(t *testing.T) {
			var log testbed.Buffer
			s := start(t, func(c *Config) {
				c.Logger = slog.New(slog.NewTextHandler(&log, nil))
				if test.change != nil {
					test.change(c)
				}
			})
			s.urls = []string{"turn:" + s.Addr().String()}
			for range test.earlier {
				mustAllocate(t, s, "ann")
			}
			name, password := turnrest.Issue(s.secret.key, "ann", time.Hour+test.lifetime)
			if _, err := dial(t, s, name, password+test.passwordChanged).Allocate(); err == nil {
				t.Fatal("the allocation was not refused")
			}
			for counted, count := range s.Stats().Refusals {
				if (count > 0) != (counted == string(reason)) {
					t.Errorf("%d refusals for %s", count, counted)
				}
			}
			for _, want := range []string{`WARN msg="TURN allocation refused" reason=` + string(reason), "runtime=ann"} {
				if !strings.Contains(log.String(), want) {
					t.Errorf("the log lacks %s: %s", want, log.String())
				}
			}
		})
	}
}

func TestUseIsCounted(t *testing.T) {
	var log testbed.Buffer
	s := start(t, func(c *Config) {
		c.Private = true
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	})
	peer, err := net.ListenUDP("udp4", &net.UDPAddr{IP: loopback.AsSlice()})
	testbed.Check(t, err)
	defer peer.Close()
	client := allocateRaw(t, s)
	client.relay("12345678", peer.LocalAddr().(*net.UDPAddr).AddrPort()) // twice
	_, relayed, err := peer.ReadFrom(make([]byte, 100))
	testbed.Check(t, err)
	client.request(stun.MethodBinding)
	writePacket(t, peer, "123", relayed)
	_, err = client.socket.Read(make([]byte, 100))
	testbed.Check(t, err)

	got := s.Stats()
	if got.Allocations != 1 || got.Capacity != 16384 || got.ToPeers != 16 || got.FromPeers != 3 ||
		got.STUNRequests != 1 {
		t.Errorf("with an allocation: %+v", got)
	}
	if !strings.Contains(log.String(), `INFO msg="TURN allocation created" remote=`+client.socket.LocalAddr().String()) {
		t.Errorf("the log: %s", log.String())
	}

	client.request(stun.MethodRefresh, stun.RawAttribute{Type: stun.AttrLifetime, Value: make([]byte, 4)})
	if got := s.Stats(); got.Allocations != 0 || got.Created != 1 {
		t.Errorf("after its release: %+v", got)
	}
	s.listener.mu.RLock()
	defer s.listener.mu.RUnlock()
	if len(s.listener.sources) != 0 {
		t.Errorf("the listener keeps %v", s.listener.sources)
	}
}

func TestRefusalsAreLoggedAtALimitedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log testbed.Buffer
		u := newUsage(slog.New(slog.NewTextHandler(&log, nil)))
		for range 100 {
			u.refused(refusedCredentials, &net.UDPAddr{}, "")
		}
		u.refused(refusedPorts, &net.UDPAddr{}, "")
		time.Sleep(logInterval)
		u.refused(refusedCredentials, &net.UDPAddr{}, "")
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		if len(lines) != 3 || !strings.Contains(lines[1], "reason=ports") ||
			!strings.HasSuffix(lines[2], "suppressed=99") {
			t.Errorf("the log: %s", log.String())
		}
	})
}

func TestAClientReleasesItsAllocationAfterItsLogin(t *testing.T) {
	login := &oneLogin{}
	s := start(t, func(c *Config) { c.Users = login })
	client := allocateRaw(t, s)
	login.ended.Store(true)
	lifetime := func(seconds byte) stun.Setter {
		return stun.RawAttribute{Type: stun.AttrLifetime, Value: []byte{0, 0, 0, seconds}}
	}
	unchecked := &rawClient{t: t, socket: client.socket}
	renewal := unchecked.request(stun.MethodRefresh, append([]stun.Setter{lifetime(60)}, client.login...)...)
	if renewal.Type.Class != stun.ClassErrorResponse {
		t.Errorf("a renewal gets %v", renewal)
	}
	client.request(stun.MethodRefresh, lifetime(0))
	if open := s.Stats().Allocations; open != 0 {
		t.Errorf("%d allocations are left", open)
	}
}
