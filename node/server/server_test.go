package server

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/turn"
)

func TestDrainTellsEveryClient(t *testing.T) {
	n := start(t, withTokens)
	all := n.loginEverywhere(token("alice", nil))
	fmt.Fprint(all["stomp"].conn, "SEND\ndestination:/queue/jobs.a\nreceipt:1\n\nx\x00")
	contains(t, all["stomp"].next(), "RECEIPT")
	go n.Close()
	native := map[string]connection{"native": all["native"]} // is told last
	delete(all, "native")
	expectEnd(t, all, "shutting down", "", "8b")
	expectEnd(t, native, "shutting down", "GoingAway", "")
	n.Close()
	for path, want := range map[string]int{"/readyz": 503, "/healthz": 200} {
		w := httptest.NewRecorder()
		if n.ServeHTTP(w, httptest.NewRequest("GET", path, nil)); w.Code != want {
			t.Errorf("%s: %d, want %d", path, w.Code, want)
		}
	}
	contains(t, n.log.String(), "reason=shutdown")
}

func TestMetricsArePrivateAndDocumented(t *testing.T) {
	n := start(t, "", externalNATS(t)) // a node of a cluster has every metric
	n.loginEverywhere("")
	contains(t, n.get(HTTP, "/metrics"), "404")
	contains(t, n.get(HTTP, "/readyz"), "200")
	contains(t, n.get(Metrics, "/healthz"), "200")
	n.services.Drops.Add("a-later-reason", "x", 2)
	metrics, manual := n.get(Metrics, "/metrics"), string(must(os.ReadFile("../../docs/monitoring.md")))
	contains(t, metrics, `hyroute_connections{protocol="mqtt"} 3`)
	contains(t, metrics, `hyroute_connections{protocol="amqp"} 2`)
	contains(t, metrics, `hyroute_connections{protocol="native"} 1`)
	contains(t, metrics, `hyroute_messages_dropped_total{reason="a-later-reason"} 2`)
	for line := range strings.Lines(metrics) {
		if strings.HasPrefix(line, "# TYPE hyroute_") && !strings.Contains(manual, strings.Fields(line)[2]) {
			t.Errorf("not in docs/monitoring.md: %s", line)
		}
	}
}

// issue writes a new certificate, and returns a client configuration that trusts only it.
func issue(t *testing.T, files destinations.TLS, modified time.Time) *tls.Config {
	public, private, err := ed25519.GenerateKey(nil)
	check(t, err)
	template := &x509.Certificate{DNSNames: []string{"node.example"}, NotAfter: time.Now().Add(time.Hour)}
	template.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
	der := must(x509.CreateCertificate(rand.Reader, template, template, public, private))
	for name, block := range map[string]*pem.Block{
		files.Cert: {Type: "CERTIFICATE", Bytes: der},
		files.Key:  {Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(private))},
	} {
		check(t, errors.Join(os.WriteFile(name, pem.EncodeToMemory(block), 0o600), os.Chtimes(name, modified, modified)))
	}
	roots := x509.NewCertPool()
	roots.AddCert(must(x509.ParseCertificate(der)))
	return &tls.Config{RootCAs: roots, ServerName: "node.example"}
}

func TestTLSOnEveryListenerFollowsTheFiles(t *testing.T) {
	files := destinations.TLS{Cert: filepath.Join(t.TempDir(), "cert.pem"), Key: filepath.Join(t.TempDir(), "key.pem")}
	trust := issue(t, files, time.Unix(1000, 0))
	n := start(t, "", func(c *Config) { c.TLS = files })
	useAll := func() {
		dial := func(listener string) net.Conn { return tls.Client(n.dial(listener, "", false), trust) }
		contains(t, loginSTOMP(dial(STOMP), "", "").answer, "CONNECTED")
		contains(t, loginMQTT(dial(MQTT), true, "", "").answer, "20 0000")
		if c := loginAMQP(dial(AMQP), "", ""); !c.admitted {
			t.Errorf("AMQP: %q", c.answer)
		}
		for _, listener := range []string{HTTP, Metrics} {
			conn := dial(listener)
			fmt.Fprint(conn, "GET /readyz HTTP/1.0\r\n\r\n")
			contains(t, string(must(io.ReadAll(conn))), "200 OK")
		}
	}
	useAll()
	check(t, os.WriteFile(files.Key, []byte("half written"), 0o600))
	useAll()
	contains(t, n.log.String(), "keeping the previous TLS certificate")
	trust = issue(t, files, time.Unix(2000, 0))
	useAll()
	if n.login("stomp", "", "").admitted {
		t.Error("a client without TLS is served")
	}
}

func TestSTUN(t *testing.T) {
	for _, relay := range []*turn.Config{nil, {Listen: anyPort}} {
		n := start(t, "", func(c *Config) { c.STUN, c.TURN = anyPort, relay })
		contains(t, n.open("").opened, `"stun:`+n.Addr(STUN).String()+`"`)
		conn := must(net.Dial("udp", n.Addr(STUN).String()))
		defer conn.Close()
		check(t, conn.SetDeadline(time.Now().Add(timeouts.Long)))
		request, packet := stun.MustBuild(stun.TransactionID, stun.BindingRequest), make([]byte, 1500)
		must(conn.Write([]byte("not STUN")))
		must(conn.Write(request.Raw))
		response := &stun.Message{Raw: packet[:must(conn.Read(packet))]}
		var mapped stun.XORMappedAddress
		check(t, errors.Join(response.Decode(), mapped.GetFrom(response)))
		if mapped.String() != conn.LocalAddr().String() || response.TransactionID != request.TransactionID {
			t.Errorf("%v maps to %v, want %v", response, mapped, conn.LocalAddr())
		}
	}
}

func TestAProtocolIsOneMoreAcceptor(t *testing.T) {
	whoami := Acceptor{Name: "whoami", Listen: anyPort, Subprotocols: []string{"whoami"}}
	whoami.New = func(s Services) func(net.Conn) {
		return func(conn net.Conn) {
			c := auth.Credentials{Protocol: "whoami", Remote: conn.RemoteAddr().String()}
			fmt.Fscanln(conn, &c.Password)
			if login, err := s.Auth.Login(c); err == nil {
				defer login.Close()
				fmt.Fprint(conn, login.User().Name)
			}
		}
	}
	n := start(t, withTokens, func(c *Config) { c.Acceptors = []Acceptor{whoami} })
	for _, conn := range []net.Conn{n.dial("whoami", "", false), n.dial(STOMP, "whoami", true)} {
		fmt.Fprintln(conn, token("alice", nil))
		contains(t, string(must(io.ReadAll(conn))), "alice")
	}
}

func TestMountedInAnotherHTTPServer(t *testing.T) {
	settings := &destinations.Config{Addresses: []destinations.Entry{{Name: "queue:///jobs"}}}
	s := must(Start(Config{InMemory: true, Settings: settings}))
	defer s.Close()
	web := httptest.NewServer(s)
	defer web.Close()
	r := must(host.Connect(t.Context(), web.URL, host.Options{NoDirect: true}))
	defer r.Close()
	contains(t, fmt.Sprint(r.Destinations(t.Context(), "")), "queue:///jobs")
}

func TestCheckRefusesFaultySettings(t *testing.T) {
	for yaml, want := range map[string]string{
		"auth:\n  jwt:\n    secret: short":          "line 3: auth.jwt.secret: the secret has 5 bytes",
		"auth: {jwt: {secret: $SECRET}}":            "secret looks like a variable",
		"auth: {jwt: {audience: a}}":                "set secret, publicKey or jwks",
		"auth: {jwt: {publicKey: node.yaml}}":       "not a PEM file",
		"auth: {jwt: {jwks: node.yaml}}":            "JSON Web Key Set",
		"auth: {jwt: {jwks: 'ftp://127.0.0.1/k'}}":  "an https URL",
		"auth: {publicNames: ['a*b']}":              "room-*",
		"tls: {cert: c.pem}":                        "both a certificate and a key",
		"limits: {memory: 256}":                     "limits.memory must be at least 1MiB",
		"limits: {bulkRelay: 10}":                   "limits.bulkRelay must be at least 64KiB",
		"limits: {relayBuffer: 8MiB}":               "limits.sendBuffer must be larger",
		"limits: {perUser: {connections: -1}}":      "limits.perUser.connections must be positive",
		"limits: {perUser: {messagesPerSecond: 0}}": "leave it out",
	} {
		_, err := Check(Config{InMemory: true, ConfigFile: configFile(t, yaml)})
		contains(t, fmt.Sprint(err), want)
	}
}

func TestBudgetAboveTheAvailableMemoryWarns(t *testing.T) {
	available := budget.Available() >> 20
	if available == 0 {
		t.Skip("the available memory is known only on Linux")
	}
	for mebibytes, warns := range map[int64]bool{available: false, available + 1: true} {
		yaml := fmt.Sprintf("limits: {memory: %dMiB}", mebibytes)
		got := fmt.Sprint(must(Check(Config{InMemory: true, ConfigFile: configFile(t, yaml)})))
		if strings.Contains(got, fmt.Sprintf("has only %d MiB", available)) != warns {
			t.Errorf("%s: %s", yaml, got)
		}
	}
}

func TestFaultyReloadChangesNothing(t *testing.T) {
	n := start(t, withTokens)
	alice := n.open(token("alice", nil))
	for _, yaml := range []string{"", "auth:", "auth: {anonymous: true}", withGuests + "limits: {names: 5}"} {
		if n.reload(yaml) == nil {
			t.Errorf("%q was accepted", yaml)
		}
		contains(t, n.open("").opened, "login-required")
		contains(t, alice.register("alice"), ok)
	}
}

func TestForwardedAddressesNeedATrustedProxy(t *testing.T) {
	echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RemoteAddr) })
	handler := behindProxies([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}, echo)
	for _, c := range []struct{ remote, header, want string }{
		{"192.0.2.1:5", "192.0.2.2", "192.0.2.1:5"},
		{"10.0.0.1:5", "192.0.2.9, 192.0.2.2, 10.0.0.2", "192.0.2.2:5"},
		{"10.0.0.1:5", "[2001:db8::1]:7", "[2001:db8::1]:5"},
		{"10.0.0.1:5", "192.0.2.9, unknown", "10.0.0.1:5"},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)
		r.RemoteAddr, r.Header["X-Forwarded-For"] = c.remote, []string{c.header}
		handler.ServeHTTP(w, r)
		contains(t, w.Body.String(), c.want)
	}
}
