package server

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

func TestAWebhookNamesTheSenderAndFollowsReloads(t *testing.T) {
	keys := []string{strings.Repeat("1", 32), strings.Repeat("2", 32)}
	posts := make(chan string, 10)
	endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		user, password, _ := r.BasicAuth()
		var valid []int
		for i, key := range keys {
			mac := hmac.New(sha256.New, []byte(key))
			fmt.Fprintf(mac, "%s.%s.%s", r.Header.Get("webhook-id"), r.Header.Get("webhook-timestamp"), body)
			if strings.Contains(r.Header.Get("webhook-signature"), "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil))) {
				valid = append(valid, i)
			}
		}
		posts <- fmt.Sprintf("%s:%s keys %v %s", user, password, valid, body)
	}))
	defer endpoint.Close()
	next := func() string {
		select {
		case post := <-posts:
			return post
		case <-time.After(timeouts.Long):
			return "nothing"
		}
	}

	n := start(t, withTokens)
	url := strings.Replace(endpoint.URL, "//", "//name:word@", 1)
	yaml := withTokens + "webhooks:\n  - name: jobs\n    from: queue:///jobs.a\n" +
		"    url: " + url + "\n    secretFile: key\n"
	useKeys := func(keys ...string) {
		text := ""
		for _, key := range keys {
			text += "whsec_" + base64.StdEncoding.EncodeToString([]byte(key)) + "\n"
		}
		check(t, os.WriteFile(filepath.Join(filepath.Dir(n.config.ConfigFile), "key"), []byte(text), 0o600))
	}
	useKeys(keys[0])
	check(t, n.reload(yaml))
	for _, protocol := range testclient.Protocols {
		c := testclient.Connect(protocol, testclient.Login{Node: n.Server, Token: token("ann", nil), ID: "ann"})
		check(t, c.Send(testclient.Message{To: "queue:///jobs.a", Body: "hello"}))
		c.Close()
		post := next()
		contains(t, post, `name:word keys [0] {"type":"message",`)
		contains(t, post, `"data":{"destination":"queue:///jobs.a","user":"ann",`)
	}

	useKeys("short")
	contains(t, fmt.Sprint(n.reload(yaml)), "line 6: webhooks[0].secretFile: a secret must decode to 24 to 64 bytes")
	useKeys(keys...)
	check(t, n.reload(yaml))
	c := testclient.ConnectSTOMP(testclient.Login{Node: n.Server, Token: token("ann", nil), ID: "ann"})
	defer c.Close()
	check(t, c.Send(testclient.Message{To: "queue:///jobs.a", Body: "hello"}))
	contains(t, next(), "keys [0 1]")
	eventually(t, "the metrics count all five", func() bool {
		metrics := n.get(Metrics, "/metrics")
		return strings.Contains(metrics, `hyroute_webhook_requests_total{result="delivered",webhook="jobs"} 5`) &&
			strings.Contains(metrics, `hyroute_webhook_backlog{webhook="jobs"} 0`)
	})
}

func TestAReloadDuringTheReplayAddsItsWebhooks(t *testing.T) {
	endpoint := httptest.NewServer(http.NotFoundHandler())
	defer endpoint.Close()
	yaml := "webhooks: [{name: late, from: 'queue:///a', url: '" + endpoint.URL + "', secret: " +
		base64.StdEncoding.EncodeToString([]byte(secret)) + "}]"
	var running atomic.Pointer[testNode]
	reload := func(Services) func(net.Conn) { // an Acceptor is made before the queues are in service
		if n := running.Load(); n != nil {
			if err := n.reload(yaml); err != nil {
				t.Error(err)
			}
		}
		return nil
	}
	n := start(t, "", func(c *Config) { c.DataDir, c.Acceptors = t.TempDir(), []Acceptor{{Name: "x", New: reload}} })
	running.Store(n)
	n.owner.current.Load().journal.Abort()
	eventually(t, "the webhook runs", func() bool { return strings.Contains(n.get(Metrics, "/metrics"), `webhook="late"`) })
}
