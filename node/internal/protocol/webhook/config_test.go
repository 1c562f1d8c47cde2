package webhook

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
)

func loadText(yaml string) ([]*Config, error) {
	c, err := destinations.ReadConfig(strings.NewReader(yaml))
	if err != nil {
		return nil, err
	}
	resolver, err := destinations.New("localhost", c, &broker.Memory{})
	if err != nil {
		return nil, err
	}
	return Load(&c, resolver)
}

func TestBadConfigurationIsRefusedWithoutShowingSecrets(t *testing.T) {
	const url, secret = "url: 'http://endpoint.test/a?token=hidden'", "secret: " + testSecret
	for _, c := range [][3]string{
		{"name: a, ", "", "webhooks[0]: the name key is missing"},
		{"name: a", "name: a/b", "webhooks[0].name: expected up to 64"},
		{"}", "}" + hookFor("a", jobs), `webhooks[1].name: "a" is listed twice`},
		{jobs, "jobs", "needs queue:/// or topic:///"},
		{jobs, "queue:///jobs.#", "only topics"},
		{jobs, "queue://far/jobs", "another node"},
		{jobs, "topic:///t::q", "named queue"},
		{jobs, "queue:///jobs?ring-size=1", "parameters"},
		{jobs, "topic:///t/#", "write t.#"},
		{jobs, "topic:///t.+", "+ is not a wildcard here"},
		{jobs, "topic:///t*", "whole word"},
		{jobs, "topic:///$SYS.events.#", "turns on; add events: {publish: ["},
		{url, "url: 'endpoint.test/hidden'", "url: expected an http or https URL"},
		{url, "url: 'ftp://hidden'", "url: expected an http or https URL"},
		{url, "url: 'http://hidden:99999'", "url: the port"},
		{url, "url: 'http://hidden/{room}'", "no placeholder"},
		{secret + ", ", "", "the secret key is missing"},
		{secret, "secret: whsec_hidden!", "secret: a secret must be whsec_ followed by base64"},
		{secret, "secret: whsec_hidden", "24 to 64 bytes, got 4"},
		{secret, "secret: whsk_hidden", "asymmetric"},
		{secret, "secretFile: whsec_hidden", "a secret itself goes in secret"},
		{secret, "secretFile: missing", "secretFile: open missing"},
		{"}", ", secretFile: f}", "either secret or secretFile"},
		{"}", ", concurrency: 0}", "concurrency: must be 1 to 256, got 0"},
		{"}", ", concurrency: 257}", "concurrency: must be 1 to 256"},
		{"}", ", timeout: 0}", "timeout: must be above 0"},
		{"}", ", timeout: 15}", "expected a duration"},
	} {
		_, err := loadText(strings.Replace(oneHook, c[0], c[1], 1))
		if err == nil || !strings.Contains(err.Error(), c[2]) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%s: got %v, want %s", c[1], err, c[2])
		}
	}
}

func TestAMisspelledEventIsAnsweredWithThoseThatAreOn(t *testing.T) {
	_, err := loadText("events: {publish: [logs]}\nwebhooks:" + hookFor("a", "topic:///$SYS.events.logs.*"))
	const want = "those are topic:///$SYS.events.log.changed, topic:///$SYS.events.log.deleted"
	if err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestASecretFileMayComeFromAnyEditor(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte("\ufeff"+testSecret+" \r\n\r\n"+testSecret[6:]), 0o600); err != nil {
		t.Fatal(err)
	}
	all, err := loadText(strings.Replace(oneHook, "secret: "+testSecret, "secretFile: '"+file+"'", 1))
	if err != nil {
		t.Fatal(err)
	}
	const want = "0123456789abcdef0123456789abcdef"
	if k := all[0].keys; len(k) != 2 || string(k[0]) != want || string(k[1]) != want {
		t.Errorf("got %q", k)
	}
}

func TestSecretsMayBeWrappedAndHaveComments(t *testing.T) {
	long, short := bytes.Repeat([]byte("abcd"), 16), []byte("0123456789abcdef0123456789abcdef")
	text := base64.StdEncoding.EncodeToString(long)
	for input, want := range map[string]keys{
		"whsec_" + text[:64] + "\n" + text[64:] + "\n":              {long},
		"whsec_" + text[:64] + " " + text[64:]:                      {long},
		"whsec_" + text[:64] + "\n" + text[64:86]:                   {long},
		text[:76] + "\r\n" + text[76:] + "\r\n" + testSecret:        {long, short},
		"whsec_" + text[:64] + "\n" + testSecret:                    {long[:48], short},
		"# rotated in May, by Ann\r" + testSecret + " # current\n":  {short},
		"#whsec_" + text + "\n// the new one\n" + testSecret + "\n": {short},
	} {
		got, err := parseSecrets(input)
		if !slices.EqualFunc(got, want, bytes.Equal) || err != nil {
			t.Errorf("%q: got %q and %v, want %q", input, got, err, want)
		}
	}
	for _, input := range []string{"# " + testSecret, testSecret + " " + text[64:], "whsec_" + text[:64] + " old"} {
		if got, err := parseSecrets(input); err == nil {
			t.Errorf("%q: got %q, want an error", input, got)
		}
	}
	got, err := parseSecrets("whsec_" + text[:64] + "\n" + text[:64])
	if !strings.Contains(fmt.Sprint(err), "may be 2 secrets") {
		t.Errorf("two full lines: got %q and %v", got, err)
	}
}

func TestASourceThatIsProbablyMisspelledIsNamed(t *testing.T) {
	const others = "events: {publish: [logs]}\naddresses: ['queue:///orders']\naddressSettings: [{match: 'news.#'}]\n"
	for from, want := range map[string]string{
		"topic:///sensors/kitchen/temp":    "write topic:///sensors.kitchen.temp",
		"/topic/sensors/kitchen":           "write topic:///sensors.kitchen",
		"queue:///jobs/a":                  "write queue:///jobs.a",
		"topic:///$SYS/events/log/changed": "write topic:///$SYS.events.log.changed",
		"topic:///$sys.events.#":           "does not match $SYS.events.",
		"topic:///$Sys.Events.user.online": "does not match $SYS.events.#",
		"queue:///Orders":                  "does not match orders",
		"queue:///Dead-Letters":            "does not match dead-letters",
		"topic:///NEWS.*":                  "does not match news.#",
		"queue:///a, queue:///b":           "not a list",
		"queue:///a queue:///b":            "not a list",
		"queue:///a,b":                     "not a list",
		"topic:///a;b":                     "not a list",
		"topic:///a|b":                     "not a list",
		"queue:///orders":                  "",
		"QUEUE:///Invoices":                "",
		"topic://localhost/news.Sport":     "",
		"topic:///$SYS.events.#":           "",
		"topic:///#":                       "",
		"queue:///a%2fb%2Cc%20d":           "",
	} {
		all, err := loadText(others + "webhooks:" + hookFor("a", from))
		if (err == nil) != (want == "" || strings.HasPrefix(want, "does not match")) {
			t.Errorf("%s: only the letter case may be a mere warning, got %v", from, err)
		}
		got := fmt.Sprint(err)
		if err == nil {
			got = all[0].Warning()
		}
		if strings.HasPrefix(got, "webhooks[0].from: ") != (want != "") || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", from, got, want)
		}
	}
}
