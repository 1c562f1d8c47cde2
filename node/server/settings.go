package server

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/native"
	"github.com/hyroute/hyroute/node/internal/protocol/webhook"
	"github.com/hyroute/hyroute/node/internal/workers"
)

// settings holds the validated configuration, with the keys and the certificate that it names.
type settings struct {
	destinations.Config
	rules       *auth.Rules
	webhooks    []*webhook.Config
	turn        externalTURN
	certificate *certificate // nil: no TLS
}

func loadSettings(c *Config) (*settings, error) {
	s := &settings{}
	if c.Settings != nil {
		s.Config = *c.Settings
	}
	if c.ConfigFile != "" {
		if err := s.read(c.ConfigFile); err != nil {
			return nil, err
		}
	}
	if err := s.chooseAccess(c); err != nil {
		return nil, err
	}
	if err := s.validate(c); err != nil {
		return nil, s.locate(c.ConfigFile, err)
	}
	if _, err := os.Stat(s.Node.Key); s.Node.Key != "" && c.clustered() && err != nil {
		return nil, s.locate(c.ConfigFile,
			fmt.Errorf("node.key: copy one key file to all nodes of the cluster, or leave this setting out: %w", err))
	}
	if err := s.loadTURNServers(c); err != nil {
		return nil, err
	}
	trial, err := node.New(c.node(s.rules.Limits()))
	if err != nil {
		return nil, err
	}
	trial.Close()
	files := destinations.TLS{Cert: cmp.Or(c.TLS.Cert, s.TLS.Cert), Key: cmp.Or(c.TLS.Key, s.TLS.Key)}
	if files != (destinations.TLS{}) {
		s.certificate, err = loadCertificate(files, c.Logger)
	}
	return s, err
}

// read reads the configuration file, and resolves relative paths in it against the file's directory.
func (s *settings) read(file string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	if s.Config, err = destinations.ReadConfig(f); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	paths := []*string{&s.Node.Key, &s.TLS.Cert, &s.TLS.Key}
	if jwt := s.Auth.JWT; jwt != nil {
		paths = append(paths, &jwt.PublicKey, &jwt.JWKS)
	}
	for i := range s.Webhooks {
		paths = append(paths, &s.Webhooks[i].SecretFile)
	}
	for i := range s.TURNServers {
		paths = append(paths, &s.TURNServers[i].SecretFile)
	}
	for _, path := range paths {
		if *path != "" && !filepath.IsAbs(*path) && !strings.Contains(*path, "://") {
			*path = filepath.Join(filepath.Dir(file), *path)
		}
	}
	return nil
}

// locate prefixes an error with the file name, and with the line number if the error begins with a configuration key.
func (s *settings) locate(file string, err error) error {
	if file == "" {
		return err
	}
	key, _, _ := strings.Cut(err.Error(), " ")
	if line := s.Line(strings.TrimSuffix(key, ":")); line > 0 {
		return fmt.Errorf("%s: line %d: %w", file, line, err)
	}
	return fmt.Errorf("%s: %w", file, err)
}

func (s *settings) validate(c *Config) error {
	syntax, err := s.Syntax()
	if err != nil {
		return err
	}
	if err := s.CheckMistakes(syntax); err != nil {
		return err
	}
	resolver, err := destinations.New(c.Domain, s.Config, &broker.Memory{Syntax: syntax})
	if err != nil {
		return err
	}
	if _, err := resolver.Matcher(c.QueueMetrics); err != nil {
		return fmt.Errorf("--queue-metrics %s: %w", c.QueueMetrics, err)
	}
	if s.Node.Key != "" {
		if _, err := identity.Load(s.Node.Key); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("node.key: %w", err)
		}
	}
	if s.rules, err = auth.NewRules(c.Domain, s.Config); err != nil {
		return err
	}
	if s.webhooks, err = webhook.Load(&s.Config, resolver); err != nil {
		return err
	}
	return cmp.Or(workers.Check(s.Workers, s.Users, native.Name), s.checkLimits())
}

func (s *settings) checkLimits() error {
	l := s.Limits
	for _, limit := range []struct {
		key          string
		value, least int
		leastText    string
	}{
		{"memory", l.Memory, 1 << 20, "1MiB"},
		{"names", l.Names, 1, "1"},
		{"registryEntries", l.RegistryEntries, 2, "2"},
		{"entrySize", l.EntrySize, 256, "256"},
		{"jsonMessageSize", l.JSONMessageSize, 128 << 10, "128KiB"}, // this limit also applies to binary messages
		{"relayBuffer", l.RelayBuffer, 64 << 10, "64KiB"},
		{"sendBuffer", l.SendBuffer, 128 << 10, "128KiB"},
		{"bulkRelay", l.BulkRelay, 64 << 10, "64KiB"},
		{"messageSize", l.MessageSize, 1, "1"},
		{"transactionSize", l.TransactionSize, 1, "1"},
	} {
		if limit.value != 0 && limit.value < limit.least {
			return fmt.Errorf("limits.%s must be at least %s, got %d", limit.key, limit.leastText, limit.value)
		}
	}
	if cmp.Or(l.SendBuffer, node.DefaultQueue) <= cmp.Or(l.RelayBuffer, node.DefaultFrameQueue) {
		return errors.New("limits.sendBuffer must be larger than limits.relayBuffer (defaults: 4MiB and 1MiB)")
	}
	if l.SessionExpiry < 0 {
		return fmt.Errorf("limits.sessionExpiry must be positive, got %v", l.SessionExpiry)
	}
	if l.SubscriptionExpiry <= 0 && s.Line("limits.subscriptionExpiry") > 0 {
		return fmt.Errorf("limits.subscriptionExpiry must be positive, got %v", l.SubscriptionExpiry)
	}
	// An explicit zero is refused, because it could mean none, unlimited or the default.
	zeros := map[string]int{"memory": l.Memory, "connections": l.Connections, "failedLogins": l.FailedLogins,
		"pendingLogins": l.PendingLogins,
		"names":         l.Names, "registryEntries": l.RegistryEntries, "messageSize": l.MessageSize}
	for scope, q := range map[string]destinations.Quota{"perConnection.": l.PerConnection, "perUser.": l.PerUser} {
		zeros[scope+"connections"] = q.Connections
		zeros[scope+"subscriptions"] = q.Subscriptions
		zeros[scope+"messagesPerSecond"] = q.MessagesPerSecond
		zeros[scope+"bytesPerSecond"] = q.BytesPerSecond
	}
	for key, value := range zeros {
		if value == 0 && s.Line("limits."+key) > 0 {
			return fmt.Errorf("limits.%s must be positive; leave it out for the default", key)
		}
	}
	return nil
}

func (s *settings) forbidsAnonymous() bool { return s.Auth.Anonymous != nil && !*s.Auth.Anonymous }

// mayReplace returns an error if the change from old to s needs a restart. That includes removing access restrictions,
// because a truncated file could otherwise open the node.
func (s *settings) mayReplace(old *settings) error {
	switch {
	case !maps.Equal(s.Peers, old.Peers) || s.Node.Key != old.Node.Key:
		return errors.New("CONFIG_PEERS_CHANGED: changing peers or node.key needs a restart")
	case (s.certificate == nil) != (old.certificate == nil):
		return errors.New("CONFIG_RESTART_NEEDED: turning TLS on or off needs a restart")
	case nodeLimits(s.rules.Limits()) != nodeLimits(old.rules.Limits()):
		return errors.New("CONFIG_RESTART_NEEDED: changing limits.connections, names, registryEntries, entrySize, " +
			"jsonMessageSize, relayBuffer or sendBuffer needs a restart")
	case !s.Events.Equal(old.Events):
		return errors.New("CONFIG_RESTART_NEEDED: changing events needs a restart")
	case old.Auth.JWT != nil && s.Auth.JWT == nil && !s.forbidsAnonymous(),
		old.forbidsAnonymous() && s.Auth.JWT == nil && s.AllowsAnonymous():
		return errors.New("CONFIG_AUTH_GONE: removing auth.jwt or `anonymous: false` opens the node, which needs a restart")
	case !old.HasLogins() && !old.IsLocal() && s.IsLocal():
		return errors.New("CONFIG_AUTH_GONE: removing `anonymous: true` gives the connected clients the permission " +
			"manage, which needs a restart")
	case old.Auth.Messaging != nil && s.Auth.Messaging == nil:
		return errors.New("CONFIG_AUTH_GONE: removing auth.messaging lets everyone message everyone, which needs a restart")
	}
	return nil
}
