package webhook

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hyroute/hyroute/internal/textfile"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	defaultConcurrency = 16
	maxConcurrency     = 256
	defaultTimeout     = 15 * time.Second
	maxTimeout         = 5 * time.Minute
)

// A Config is one validated webhook.
type Config struct {
	name        string
	from        address.Reading
	url         string // may contain a credential, so it is never logged
	keys        keys
	concurrency int
	timeout     time.Duration
	warning     string
}

// Warning says why the source may not be the one that was meant, or returns "". It starts with the setting's key.
func (c *Config) Warning() string { return c.warning }

var validName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,63}$`)

// Load validates the webhooks section, and reads the secret files that it names. An error starts with the key at fault.
func Load(c *destinations.Config, resolver *destinations.Resolver) ([]*Config, error) {
	var all []*Config
	for i, w := range c.Webhooks {
		path := fmt.Sprintf("webhooks[%d]", i)
		for _, f := range []struct{ key, value, example string }{
			{"name", w.Name, "name: orders"},
			{"from", w.From, "from: queue:///orders"},
			{"url", w.URL, "url: https://example.org/hook"},
			{"secret", w.Secret + w.SecretFile, "secret: ${WEBHOOK_SECRET}, or secretFile: webhook.secret"},
		} {
			if strings.TrimSpace(f.value) == "" {
				return nil, fmt.Errorf("%s: the %s key is missing or empty; write %s", path, f.key, f.example)
			}
		}
		written := func(key string) bool { return c.Line(path+"."+key) > 0 }
		config, err := load(w, resolver, written)
		if err != nil {
			return nil, fmt.Errorf("%s.%w", path, err)
		}
		if slices.ContainsFunc(all, func(other *Config) bool { return other.name == config.name }) {
			return nil, fmt.Errorf("%s.name: %q is listed twice", path, config.name)
		}
		if warning := resolver.WebhookWarning(config.from); warning != "" {
			config.warning = path + ".from: " + warning
		}
		all = append(all, config)
	}
	return all, nil
}

func load(w destinations.Webhook, resolver *destinations.Resolver, written func(key string) bool) (*Config, error) {
	c := &Config{
		name: strings.TrimSpace(w.Name), url: strings.TrimSpace(w.URL),
		concurrency: cmp.Or(w.Concurrency, defaultConcurrency), timeout: cmp.Or(w.Timeout, defaultTimeout),
	}
	switch {
	case !validName.MatchString(c.name):
		return nil, fmt.Errorf("name: expected up to 64 ASCII letters, digits, dots, - and _, got %.80q", w.Name)
	case w.Concurrency < 0, w.Concurrency > maxConcurrency, w.Concurrency == 0 && written("concurrency"):
		return nil, fmt.Errorf("concurrency: must be 1 to %d, got %d", maxConcurrency, w.Concurrency)
	case w.Timeout < 0, w.Timeout > maxTimeout, w.Timeout == 0 && written("timeout"):
		return nil, fmt.Errorf("timeout: must be above 0 and at most 5m, got %v", w.Timeout)
	}
	var err error
	from := strings.TrimSpace(w.From)
	if c.from, err = resolver.WebhookSource(from); err != nil {
		return nil, fmt.Errorf("from: %w", err)
	}
	if err := resolver.CheckWebhookSource(from, c.from); err != nil {
		return nil, fmt.Errorf("from: %w", err)
	}
	if err := checkURL(c.url); err != nil {
		return nil, fmt.Errorf("url: %w", err)
	}
	return c, c.loadKeys(w)
}

// checkURL validates a webhook's URL. Its errors do not include the URL, which may contain a credential.
func checkURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		return errors.New("expected an http or https URL, such as https://example.org/hook")
	}
	if port, err := strconv.ParseUint(cmp.Or(u.Port(), "80"), 10, 16); err != nil || port == 0 {
		return errors.New("the port must be 1 to 65535")
	}
	if strings.ContainsAny(text, "{}# \u00a0") {
		return errors.New("takes no placeholder, fragment or space; percent-encode a literal {, }, # or space")
	}
	return nil
}

func (c *Config) loadKeys(w destinations.Webhook) error {
	key := "secret"
	text := w.Secret
	if w.SecretFile != "" {
		if w.Secret != "" {
			return errors.New("secretFile: give either secret or secretFile")
		}
		if strings.Contains(w.SecretFile, secretPrefix) { // the error from reading it would reveal the secret
			return errors.New("secretFile: expected the name of a file; a secret itself goes in secret")
		}
		data, err := textfile.Read(w.SecretFile)
		if err != nil {
			return fmt.Errorf("secretFile: %w", err)
		}
		key = "secretFile"
		text = string(data)
	}
	all, err := parseSecrets(text)
	if err != nil {
		return fmt.Errorf("%s: %w; make one with `echo whsec_$(openssl rand -base64 32)`", key, err)
	}
	c.keys = all
	return nil
}
