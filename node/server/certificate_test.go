package server

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/testcerts"
	"github.com/hyroute/hyroute/node/destinations"
)

var (
	rootCA       = testcerts.Issue("root", nil, testcerts.Far)
	intermediate = testcerts.Issue("intermediate", rootCA, testcerts.Far)
	firstLeaf    = testcerts.Issue("first", intermediate, testcerts.Far)
	renewedLeaf  = testcerts.Issue("renewed", intermediate, testcerts.Far)
	expiredLeaf  = testcerts.Issue("expired", intermediate, time.Unix(86400, 0))
)

// certificateFiles writes key pairs, each with a later modification time.
type certificateFiles struct {
	destinations.TLS
	t      *testing.T
	writes int64
}

func newCertificateFiles(t *testing.T, leaf *testcerts.Certificate) *certificateFiles {
	folder := t.TempDir()
	f := &certificateFiles{t: t}
	f.Cert = filepath.Join(folder, "cert.pem")
	f.Key = filepath.Join(folder, "key.pem")
	f.write(leaf.Cert+intermediate.Cert, leaf.Private)
	return f
}

func (f *certificateFiles) write(chain, key string) {
	f.writes++
	for name, text := range map[string]string{f.Cert: chain, f.Key: key} {
		check(f.t, os.WriteFile(name, []byte(text), 0o600))
		check(f.t, os.Chtimes(name, time.Time{}, time.Unix(f.writes, 0)))
	}
}

func expectServed(t *testing.T, c *certificate, name string) {
	t.Helper()
	if got := c.get().TLS.Leaf.Subject.CommonName; got != name {
		t.Errorf("serves %s, want %s", got, name)
	}
}

func TestFaultyRenewalKeepsTheSoundCertificate(t *testing.T) {
	files := newCertificateFiles(t, firstLeaf)
	n := start(t, "", func(c *Config) { c.TLS = files.TLS })
	for _, c := range []struct{ chain, key, cause string }{
		{renewedLeaf.Cert + intermediate.Cert[:200], renewedLeaf.Private, "cut off"},
		{renewedLeaf.Cert + rootCA.Cert, renewedLeaf.Private, "no certificate in the file has signed"},
		{renewedLeaf.Cert, renewedLeaf.Private, "the intermediate certificate is missing"},
		{expiredLeaf.Cert + intermediate.Cert, expiredLeaf.Private, "expired at 1970-01-02"},
	} {
		files.write(c.chain, c.key)
		expectServed(t, n.settings.Load().certificate, "first")
		contains(t, n.log.String(), c.cause)
		check(t, n.Reload()) // a ban must not wait for the certificate
		expectServed(t, n.settings.Load().certificate, "first")
	}
	files.write(renewedLeaf.Cert+intermediate.Cert, renewedLeaf.Private)
	expectServed(t, n.settings.Load().certificate, "renewed")
}

func TestRefusedFilesAreTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := newCertificateFiles(t, firstLeaf)
		var log testbed.Buffer
		c := must(loadCertificate(files.TLS, slog.New(slog.NewTextHandler(&log, nil))))
		files.write(renewedLeaf.Cert+intermediate.Cert, strings.Repeat("x", len(renewedLeaf.Private)))
		for range 3 {
			expectServed(t, c, "first")
			time.Sleep(certificateRetry)
		}
		if got := strings.Count(log.String(), "keeping the previous"); got != 1 {
			t.Errorf("the refusal was logged %d times", got)
		}
		files.writes-- // the files look unchanged, as after chown
		files.write(renewedLeaf.Cert+intermediate.Cert, renewedLeaf.Private)
		expectServed(t, c, "renewed")
	})
}

func TestExpiryIsLoggedAndLetsAFaultyRenewalIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := newCertificateFiles(t, testcerts.Issue("brief", intermediate, time.Now().Add(time.Hour)))
		var log testbed.Buffer
		c := must(loadCertificate(files.TLS, slog.New(slog.NewTextHandler(&log, nil))))
		unrenewed := must(loadCertificate(newCertificateFiles(t,
			testcerts.Issue("unrenewed", intermediate, time.Now().Add(time.Hour))).TLS, c.logger))
		files.write(renewedLeaf.Cert+intermediate.Cert+rootCA.Cert[:100], renewedLeaf.Private)
		expectServed(t, c, "brief")
		time.Sleep(2 * time.Hour)
		expectServed(t, c, "renewed")
		expectServed(t, unrenewed, "unrenewed")
		expectServed(t, unrenewed, "unrenewed")
		if got := strings.Count(log.String(), "the certificate expired"); got != 1 {
			t.Errorf("the expiry was logged %d times", got)
		}
	})
}

func TestExpiredCertificateWarnsAndShowsInTheMetric(t *testing.T) {
	files := newCertificateFiles(t, expiredLeaf)
	const want = "cert.pem: line 1: the certificate expired at 1970-01-02T00:00:00Z"
	client := &NATS{URLs: []string{"tls://127.0.0.1:1"}, Cert: files.Cert, Key: files.Key}
	contains(t, fmt.Sprint(must(Check(Config{InMemory: true, TLS: files.TLS}))), want)
	contains(t, fmt.Sprint(must(Check(Config{NATS: client}))), want)
	n := start(t, "", func(c *Config) { c.TLS = files.TLS })
	contains(t, n.log.String(), want)
	expectExpiry := func(want int64) {
		for _, family := range must(n.registry.Gather()) {
			if family.GetName() == "hyroute_certificate_expiry_timestamp_seconds" &&
				family.Metric[0].Gauge.GetValue() == float64(want) {
				return
			}
		}
		t.Errorf("no metric has the expiry %d", want)
	}
	expectExpiry(86400)
	files.write(renewedLeaf.Cert+intermediate.Cert, renewedLeaf.Private)
	expectExpiry(testcerts.Far.Unix())
}
