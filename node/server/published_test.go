package server

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
)

func TestAPublishedNodeNeedsAChoice(t *testing.T) {
	members := []string{"192.0.2.1:1", "192.0.2.2:1", "192.0.2.3:1"}
	for name, c := range map[string]Config{
		"all interfaces": {Listen: ":8080"},
		"MQTT":           {Listen: anyPort, MQTT: "0.0.0.0:1883"},
		"public URL":     {Listen: anyPort, PublicURL: "wss://node.example/ws"},
		"proxy":          {Listen: anyPort, TrustedProxies: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}},
		"cluster":        {DataDir: t.TempDir(), Cluster: &Cluster{Members: members, Listen: ":1", Secret: secret}},
	} {
		for yaml, valid := range map[string]bool{
			"": false, "limits: {names: 5}": false, "auth: {revokedUsers: [ann]}": false,
			withTokens: true, userAnn: true, "auth: {anonymous: true}": true, "auth: {anonymous: false}": true,
		} {
			c.ConfigFile = configFile(t, yaml)
			_, err := Check(orInMemory(c))
			if (err == nil) != valid || !valid && !strings.Contains(err.Error(), "--anonymous") {
				t.Errorf("%s with %q: got %v", name, yaml, err)
			}
		}
		c.ConfigFile = ""
		c.Anonymous = true
		must(Check(orInMemory(c)))
		c.ConfigFile = configFile(t, "auth: {anonymous: false}")
		_, err := Check(orInMemory(c))
		contains(t, fmt.Sprint(err), "contradicts --anonymous")
	}
}

var everyRoute = []string{"GET /ws", "GET /mqtt", "GET /console/", "GET /api/v1/queues", "POST /api/v1/topics/a"}

func expectChoiceDemanded(t *testing.T, status int, body string) {
	t.Helper()
	if status != http.StatusForbidden || !strings.Contains(body, "--anonymous") {
		t.Errorf("got %d %s", status, body)
	}
}

func TestALocalNodeRefusesRequestsThroughAProxy(t *testing.T) {
	n := start(t, "", withConsolePage, withAPI, func(c *Config) { c.Origins = []string{"*"} })
	for _, line := range everyRoute {
		for _, sign := range []string{
			"X-Forwarded-For: 127.0.0.1", "Forwarded: for=192.0.2.1", "X-Real-Ip: 192.0.2.1", "Via: 1.1 proxy",
			"Host: node.example", "Host: node.example:8443",
		} {
			status, body := ask(t, n.Addr(HTTP), line, sign)
			expectChoiceDemanded(t, status, body)
		}
		expectAdmitted(t, true, n.Addr(HTTP), line, "Host: localhost:5173") // a development server
	}
	n.awaitLog("request refused")
}

func TestAMountedNodeNeedsAChoiceBeyondLoopback(t *testing.T) {
	program := httptest.NewUnstartedServer(start(t, "", withConsolePage, withAPI, func(c *Config) { c.Listen = "" }))
	program.Config.Addr = ":8080" // the test's listener is on loopback all the same
	program.Start()
	defer program.Close()
	for _, line := range everyRoute {
		status, body := ask(t, program.Listener.Addr(), line)
		expectChoiceDemanded(t, status, body)
	}
}

func TestAnonymousClientsManageOnlyALocalNode(t *testing.T) {
	for yaml, manages := range map[string]bool{"": true, "auth: {anonymous: true}": false} {
		n := start(t, yaml, withAPI)
		expectAdmitted(t, true, n.Addr(HTTP), "POST /api/v1/queues/orders")
		for _, line := range []string{"DELETE /api/v1/logs/chat", "GET /api/v1/connections"} {
			if status, body := ask(t, n.Addr(HTTP), line); (status != http.StatusForbidden) != manages {
				t.Errorf("%s with %q: got %d %s", line, yaml, status, body)
			}
		}
		if !manages {
			contains(t, fmt.Sprint(n.reload("")), "CONFIG_AUTH_GONE")
		}
	}
}

func TestUsersCloseANodeToAnonymousClients(t *testing.T) {
	for yaml, admitted := range map[string]bool{userAnn: false, userAnn + "auth: {anonymous: true}": true} {
		n := start(t, yaml, withAPI)
		status, body := ask(t, n.Addr(HTTP), "POST /api/v1/send/hyperty%3A%2F%2Flocalhost%2Fbackend")
		if (status != http.StatusUnauthorized) != admitted || n.Services().Auth.AllowsAnonymous() != admitted {
			t.Errorf("with %q: got %d %s", yaml, status, body)
		}
	}
}
