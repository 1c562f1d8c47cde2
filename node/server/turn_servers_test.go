package server

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/node/destinations"
)

const (
	turnSecret    = "shared-with-the-turn-server"
	cataloguePath = "/.well-known/protocolstub/default.json"
)

// expectCredentialsFrom checks the one server that the catalogue lists.
func (n *testNode) expectCredentialsFrom(secret string, lifetime int) {
	n.t.Helper()
	_, body, _ := strings.Cut(n.get(HTTP, cataloguePath), "\n")
	var catalogue struct {
		Configuration struct {
			ICEServers []node.ICEServer
			ICEExpires int
		}
	}
	check(n.t, json.Unmarshal([]byte(body), &catalogue))
	servers := catalogue.Configuration.ICEServers
	if len(servers) != 1 || catalogue.Configuration.ICEExpires != lifetime || strings.Contains(body, secret) {
		n.t.Fatalf("the catalogue: %s", body)
	}
	mac := hmac.New(sha1.New, []byte(secret))
	mac.Write([]byte(servers[0].Username))
	if servers[0].Credential != base64.StdEncoding.EncodeToString(mac.Sum(nil)) {
		n.t.Errorf("the credentials do not come from %s: %s", secret, body)
	}
}

func TestAReloadChangesTheSharedTURNSecret(t *testing.T) {
	n := start(t, "turnServers: [{urls: ['turn:127.0.0.1:1'], secret: "+turnSecret+"}]")
	n.expectCredentialsFrom(turnSecret, 86400)

	const fromFile = "turnServers: [{urls: ['turn:127.0.0.1:1'], secretFile: turn.secret, lifetime: 1h}]"
	for _, secret := range []string{"second-" + turnSecret, "third-" + turnSecret} {
		file := filepath.Join(filepath.Dir(n.config.ConfigFile), "turn.secret")
		check(t, os.WriteFile(file, []byte(secret+"\r\n"), 0o600))
		check(t, n.reload(fromFile))
		n.expectCredentialsFrom(secret, 3600)
	}
	if log := n.log.String(); strings.Contains(log, turnSecret) || strings.Contains(log, "no STUN server") {
		t.Errorf("the log: %s", log)
	}
}

func TestVisitorsWithoutALoginGetNoTURNCredentials(t *testing.T) {
	n := start(t, withTokens+"turnServers: [{urls: ['turn:127.0.0.1:1'], secret: "+turnSecret+"}]")
	contains(t, n.get(HTTP, cataloguePath), `"iceServers":[]`)
}

func TestTURNServerMistakesAreNamedWithoutTheSecret(t *testing.T) {
	inFile := func(entry string) Config {
		entry = strings.NewReplacer("URLS", "urls: ['turn:127.0.0.1:1']", "SECRET", turnSecret).Replace(entry)
		return Config{ConfigFile: configFile(t, "turnServers:\n- {"+entry+"}")}
	}
	password := []node.ICEServer{{URLs: []string{"turn:127.0.0.1:1"}, Username: "app", Credential: turnSecret}}
	flags := []destinations.TURNServer{{URLs: []string{"turn:127.0.0.1:1"}, Secret: turnSecret}}
	for _, test := range []struct {
		c    Config
		want string
	}{
		{inFile("secret: SECRET"), "turnServers[0].urls is missing"},
		{inFile("urls: ['stun:127.0.0.1:1'], secret: SECRET"), "line 2: turnServers[0].urls: TURN URL 1 is invalid"},
		{inFile("urls: ['turn:SECRET@127.0.0.1:1'], secret: SECRET"), "TURN URL 1 is invalid"},
		{inFile("urls: ['turn:127.0.0.1:1?secret=SECRET'], secret: SECRET"), "TURN URL 1 is invalid"},
		{inFile("urls: ['turn:127.0.0.1:99999'], secret: SECRET"), "TURN URL 1 is invalid"},
		{inFile("URLS"), "turnServers[0].secret is missing or empty"},
		{inFile("URLS, secret: [SECRET]"), "turnServers[0].secret"},
		{inFile("URLS, secret: SECRET, secretFile: a"), "cannot be used together"},
		{inFile("URLS, secretFile: SECRET"), "turnServers[0].secretFile: cannot read the file"},
		{inFile("URLS, secretFile: node.yaml"), "has several lines"},
		{inFile("URLS, secret: SECRET, lifetime: 10s"), "turnServers[0].lifetime must be at least 1m"},
		{inFile("URLS, secret: short"), "turnServers[0].secret has fewer than 16 characters"},
		{inFile("URLS, secret: $TURN_KEY"), "turnServers[0].secret looks like a variable"},
		{inFile("URLS, secretFile: " + configFile(t, "$TURN_KEY")), "turnServers[0].secretFile looks like a variable"},
		{Config{ICEServers: password}, "every visitor gets the password in --ice"},
		{Config{ICEServers: password, TURNServers: flags}, "--ice-secret is also a password in --ice"},
	} {
		got := fmt.Sprint(Check(orInMemory(test.c)))
		contains(t, got, test.want)
		if strings.Contains(got, turnSecret) {
			t.Errorf("the secret is shown: %s", got)
		}
	}
}
