package server

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/pemfile"
	"github.com/hyroute/hyroute/internal/testbed/testcerts"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
)

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// reformat changes the layout of a block, but keeps all its content.
func reformat(random *rand.Rand, block string) string {
	lines := strings.Split(strings.TrimSpace(block), "\n")
	if width := pick(random, 0, 0, 40, 76, 10_000); width > 0 {
		wrapped := lines[:1:1]
		for part := range slices.Chunk([]byte(strings.Join(lines[1:len(lines)-1], "")), width) {
			wrapped = append(wrapped, string(part))
		}
		lines = append(wrapped, lines[len(lines)-1])
	}
	lineEnd := pick(random, "\n", "\n", "\r\n", "\r", " \n", "\n\n")
	above := pick(random, "", "", "\ufeff", "\n# renewed in May\n", "\nBag Attributes\n    friendlyName: a\n")
	return above + strings.Join(lines, lineEnd) + lineEnd
}

// damage removes or replaces a part of a block. Some of the block remains, since nobody can miss a whole one.
func damage(random *rand.Rand, block string) string {
	const kept = len("-----B")
	block = strings.TrimSpace(block)
	at := kept + random.IntN(len(block)-2*kept)
	lines := strings.Split(block, "\n")
	line := random.IntN(len(lines))
	return "\n" + pick(random,
		block[:at],
		block[at:],
		block[:at]+block[at+1:],
		block[:at]+","+block[at:],
		strings.Join(slices.Concat(lines[:line], lines[line+1:]), "\n"),
		strings.ReplaceAll(block, "\n", `\n`),
		strings.ReplaceAll(block, "-----", "—–"),
		"  "+strings.Join(lines, "\n  "),
		strings.Join(lines, " "),
		`"`+block+`",`,
	) + "\n"
}

// edit returns the blocks as one file, in which the block with the index damaged is damaged.
func edit(random *rand.Rand, blocks []string, damaged int) (text string) {
	for i, block := range blocks {
		if i == damaged {
			text += damage(random, block)
		} else {
			text += reformat(random, block)
		}
	}
	return text
}

// A pemSetting is a setting that names a PEM file.
type pemSetting struct {
	blocks []string
	config Config
	loaded func(*settings) any // what the node takes from the file
}

func pemSettings(t *testing.T, file string) map[string]pemSetting {
	clean := newCertificateFiles(t, firstLeaf)
	chain := []string{firstLeaf.Cert, intermediate.Cert, rootCA.Cert}
	key := []string{firstLeaf.Private}
	served := func(s *settings) any {
		pair := s.certificate.get().TLS
		return []any{pair.Certificate, pair.PrivateKey}
	}
	external := func(n NATS) Config {
		n.URLs = []string{"tls://127.0.0.1:1"}
		return Config{NATS: &n}
	}
	client := func(cert, key string) func(*settings) any {
		return func(*settings) any {
			pair := must(pemfile.ReadKeyPair(cert, key)).TLS
			return []any{pair.Certificate, pair.PrivateKey}
		}
	}
	check(t, os.WriteFile(file, []byte(strings.Join(chain, "")), 0o600))
	allRoots, _, err := pemfile.ReadRoots(file, time.Now())
	check(t, err)
	roots := func(*settings) any {
		pool, _, _ := pemfile.ReadRoots(file, time.Now())
		return pool.Equal(allRoots)
	}
	n := start(t, withTokens)
	admitted := func(s *settings) any {
		n.services.Auth.Apply(s.rules)
		var all []bool
		for _, signer := range []*testcerts.Certificate{firstLeaf, renewedLeaf, intermediate} {
			token := must((&auth.Token{User: "ann", Expires: testcerts.Far}).Sign(signer.Key))
			login, err := n.services.Auth.Login(auth.Credentials{Protocol: "stomp", Password: token})
			all = append(all, err == nil)
			if err == nil {
				login.Close()
			}
		}
		if slices.Contains(all, false) {
			t.Errorf("admitted, by key: %v", all)
		}
		return all
	}
	withPublicKey := configFile(t, "auth: {jwt: {publicKey: '"+file+"'}}")
	publicKeys := []string{firstLeaf.Public, renewedLeaf.Public, intermediate.Cert}
	return map[string]pemSetting{
		"tls.cert":     {chain, Config{TLS: destinations.TLS{Cert: file, Key: clean.Key}}, served},
		"tls.key":      {key, Config{TLS: destinations.TLS{Cert: clean.Cert, Key: file}}, served},
		"cert and key": {slices.Concat(key, chain), Config{TLS: destinations.TLS{Cert: file, Key: file}}, served},
		"nats-ca":      {chain, external(NATS{CA: file}), roots},
		"nats-cert":    {chain, external(NATS{Cert: file, Key: clean.Key}), client(file, clean.Key)},
		"nats-key":     {key, external(NATS{Cert: clean.Cert, Key: file}), client(clean.Cert, file)},
		"publicKey":    {publicKeys, Config{ConfigFile: withPublicKey}, admitted},
		"node.key": {key, Config{ConfigFile: configFile(t, "node: {key: '"+file+"'}")},
			func(*settings) any { return must(identity.Load(file)).ID() }},
	}
}

// loadAndCheck returns the settings, or nil, and all that Check would say about them.
func loadAndCheck(c Config) (s *settings, messages string) {
	err := c.fill()
	if err == nil {
		s, err = loadSettings(&c)
	}
	if err != nil {
		return nil, err.Error()
	}
	return s, strings.Join(c.warnings(s), "\n")
}

// A new layout loads like the clean file, without a message. Damage does so too, or gets a message with its place.
func TestEditedPEMLoadsAlikeOrIsNamed(t *testing.T) {
	tier.Integration(t)
	file := filepath.Join(t.TempDir(), "edited.pem")
	place := regexp.MustCompile(`edited\.pem: line \d+: `)
	for name, setting := range pemSettings(t, file) {
		check(t, os.WriteFile(file, []byte(strings.Join(setting.blocks, "")), 0o600))
		s, usual := loadAndCheck(setting.config)
		if s == nil || place.MatchString(usual) {
			t.Fatalf("%s: the clean file: %s", name, usual)
		}
		want := fmt.Sprint(setting.loaded(s))
		for seed := range tier.EachSeed(100) {
			random := rand.New(rand.NewPCG(seed, 0))
			damaged := pick(random, -1, random.IntN(len(setting.blocks)))
			text := edit(random, setting.blocks, damaged)
			check(t, os.WriteFile(file, []byte(text), 0o600))
			s, messages := loadAndCheck(setting.config)
			if damaged >= 0 && place.MatchString(messages) {
				continue
			}
			if s == nil || messages != usual || fmt.Sprint(setting.loaded(s)) != want {
				t.Errorf("%s, seed %d: loads differently, with the messages %q: %q", name, seed, messages, text)
			}
		}
	}
}

func TestUnusedKeysAreNamed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keys")
	for _, c := range []struct{ yaml, text, want string }{
		{"node: {key: '%s'}", firstLeaf.Private + renewedLeaf.Private, "line 4: only the first key"},
		{"auth: {jwt: {jwks: '%s'}}", fmt.Sprintf(`{"a": %q, "b": %q}`, firstLeaf.Cert, renewedLeaf.Cert[:99]),
			`key "b": line 1: the block is cut off`},
	} {
		check(t, os.WriteFile(file, []byte(c.text), 0o600))
		config := Config{InMemory: true, ConfigFile: configFile(t, fmt.Sprintf(c.yaml, file))}
		contains(t, fmt.Sprint(must(Check(config))), c.want)
	}
}
