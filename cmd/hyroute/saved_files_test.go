package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// Each saves ASCII text as a Windows program does.
var savedAs = map[string]func(string) string{
	"Notepad": func(text string) string { return "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n") },
	"PowerShell": func(text string) string {
		return "\xff\xfe" + strings.Join(strings.Split(strings.ReplaceAll(text, "\n", "\r\n"), ""), "\x00") + "\x00"
	},
}

func TestFilesSavedOnWindows(t *testing.T) {
	tier.Integration(t)
	public, private, _ := ed25519.GenerateKey(rand.Reader)
	block := func(kind string) func([]byte, error) string {
		return func(der []byte, err error) string {
			check(t, err)
			return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
		}
	}
	template := &x509.Certificate{}
	for program, encode := range savedAs {
		t.Run(program, func(t *testing.T) {
			folder := t.TempDir()
			save := func(name, text string) string {
				name = filepath.Join(folder, name)
				check(t, os.WriteFile(name, []byte(encode(text)), 0o600))
				return name
			}
			run := func(in string, args ...string) string {
				code, out, problems := once(in, args...)
				if code != 0 {
					t.Fatalf("%v: %s", args, problems)
				}
				return out
			}
			hash := strings.TrimSpace(run(encode("secret\n"), "passcode"))
			if err := bcrypt.CompareHashAndPassword([]byte(hash), []byte("secret")); err != nil {
				t.Errorf("passcode: %v", err)
			}
			key := save("key.pem", block("PRIVATE KEY")(x509.MarshalPKCS8PrivateKey(private)))
			cert := save("cert.pem",
				block("CERTIFICATE")(x509.CreateCertificate(rand.Reader, template, template, public, private)))
			save("public.pem", block("PUBLIC KEY")(x509.MarshalPKIXPublicKey(public)))
			config := save("node.yaml", "auth:\n  jwt:\n    publicKey: public.pem\n")
			run("", "serve", "--check", "--config", config, "--tls-cert", cert, "--tls-key", key,
				"--nats", "nats://127.0.0.1:1", "--nats-ca", cert, "--nats-cert", cert, "--nats-key", key)

			node, _ := serve(t, "--no-web", "--config", config)
			token := save("token", run("", "token", "--key", key, "--user", "alice"))
			start(t, "listen", "--node", node, "--relay-only", "--name", "alice", "--key", key, "--token-file", token,
				"--policy", save("policy.json", "{\n\"groups\": {}\n}\n")).line(t, "Listening")
		})
	}
}

func TestPasscodeWarnsOfWhatCannotBeSeen(t *testing.T) {
	tier.Integration(t)
	for in, want := range map[string]string{
		"secret \r\n": "white space", "p\xe4ss\n": "not UTF-8", "a\u200bb": "invisible",
	} {
		if code, _, problems := once(in, "passcode"); code != 0 || !strings.Contains(problems, want) {
			t.Errorf("%q: %d %s", in, code, problems)
		}
	}
}
