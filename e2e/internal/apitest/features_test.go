package apitest

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// The further kinds of fault in rooms, streams and Yjs.
const (
	lostOnClose = "closing loses data"
	gaveUp      = "a passing error is final"
	diverged    = "members do not converge"
	outOfOrder  = "events are out of order"
	hung        = "a call never settles"
)

const (
	loginSecret         = "a secret for the nodes of this test only"
	defaultFeatureSeeds = 24
)

// TestFeatures uses rooms, streams and Yjs at random, while token requests and downloads of hyroute.wasm fail,
// callbacks throw, connections are cut, runtimes close and the node restarts.
func TestFeatures(t *testing.T) {
	build := currentBuild(t)
	config := filepath.Join(t.TempDir(), "node.yaml")
	if err := os.WriteFile(config, fmt.Appendf(nil, "auth: {jwt: {secret: %q}}", loginSecret), 0o600); err != nil {
		t.Fatal(err)
	}
	runNode := func(t testing.TB) *testbed.Node { return build.StartNode(t, "--config", config) }
	s := system{runNode(t).URL(), [2]*testbed.Driver{build.StartGo(t), build.StartJS(t)}}
	count := tier.Seeds(defaultFeatureSeeds)
	found := runSeeds(t, count, *workers, func(t reporter, seed int) { playFeatures(t, s, runNode, seed) })
	s.checkLeaks(t, found)
	found.summarize(t)
}

// tokenFor signs a token that allows every name and room.
func tokenFor(user string) string {
	encode := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"sub":%q,"exp":%d,"names":["*"],"rights":[{"pattern":"#","send":true,"consume":true}]}`,
		user, time.Now().Add(time.Hour).Unix())
	text := encode([]byte(`{"alg":"HS256"}`)) + "." + encode(claims)
	mac := hmac.New(sha256.New, []byte(loginSecret))
	mac.Write([]byte(text))
	return text + "." + encode(mac.Sum(nil))
}
