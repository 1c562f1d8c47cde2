package pemfile

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/testcerts"
)

var (
	root   = testcerts.Issue("root", nil, testcerts.Far)
	middle = testcerts.Issue("middle", root, testcerts.Far)
	leaf   = testcerts.Issue("leaf", middle, testcerts.Far)
	old    = testcerts.Issue("middle", root, time.Unix(86400, 0))
)

func TestSecondBlock(t *testing.T) {
	const first = "-----BEGIN A-----\nQQ==\n-----END A-----\n"
	const broken = "A [f: line 4: the block is cut off, indented or damaged"
	for second, want := range map[string]string{
		"\ufeff-----BEGIN B-----\r\nQg==\r\n-----END B-----\r\n":                       "AB []",
		"subject=CN = FRONT-END CA\n-------\n-----BEGIN B-----\nQg==\n-----END B-----": "AB []",
		"-----BEGIN B-----\nComment: b\n\nQg==\n-----END B-----":                       "AB []",
		"# -----BEGIN B-----\n# Qg==\n# -----END B-----":                               "A []",
		"\t-----BEGIN B-----\n\tQg==\n\t-----END B-----":                               broken,
		"-----BEGIN B----- Qg == -----END B-----":                                      broken,
		"// -----BEGIN B-----\n// Qg==\n// -----END B-----":                            broken,
		"\n-----BEGIN B-----\nQg":                                                      "A [f: line 5: the block",
		"-----BEGIN B-----\nQg\n" + first:                                              "A" + broken,
		"-----BEGIN B-----\nQg=\n-----END B-----":                                      broken,
		"-----BEGIN B-----\\nQg==\\n-----END B-----":                                   broken,
		"-----BEGIN B-----\nQg==\n-----END C-----":                                     broken,
		"Qg==\n-----END B-----":                                                        "A [f: line 5: the block",
		"—–BEGIN B—–\nQg==\n—–END B—–":                                                 broken,
		"-\x00-\x00": " [f: the text has a NUL byte",
	} {
		f := Parse("f", []byte(first+second))
		got := ""
		for _, block := range f.Blocks {
			got += string(block.Bytes)
		}
		if got += fmt.Sprint(" ", f.Faults); !strings.HasPrefix(got, want) || len(f.Faults) > 1 {
			t.Errorf("%q: got %s, want %s", second, got, want)
		}
	}
}

func write(t *testing.T, name, text string) {
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestKeyPairNamesWhatIsWrong(t *testing.T) {
	t.Chdir(t.TempDir())
	altered, _ := pem.Decode([]byte(middle.Cert))
	altered.Bytes[len(altered.Bytes)-40] ^= 1
	ec, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	sec1, _ := x509.MarshalECPrivateKey(ec)
	ecKey := string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: sec1}))
	encrypted := strings.ReplaceAll(middle.Public, "PUBLIC", "ENCRYPTED PRIVATE")
	second := fmt.Sprintf("cert: line %d: ", strings.Count(leaf.Cert, "\n")+1)
	for _, c := range []struct{ cert, key, want string }{
		{leaf.Cert + root.Cert + middle.Cert, leaf.Private, "warnings []"},
		{leaf.Private + leaf.Cert, leaf.Cert + ecKey + leaf.Private, "warnings []"},
		{leaf.Cert + old.Cert, leaf.Private, "warnings [" + second + "the certificate expired at 1970-01-02"},
		{leaf.Cert + root.Cert, leaf.Private, "warnings [cert: line 1: no certificate in the file has signed"},
		{leaf.Cert + string(pem.EncodeToMemory(altered)) + root.Cert, leaf.Private, "warnings [" + second + "no cert"},
		{leaf.Cert + strings.ReplaceAll(middle.Cert, " CERT", " TRUSTED CERT"), leaf.Private, "warnings [" + second},
		{middle.Cert + leaf.Cert, leaf.Private, "cert: line 1: the first certificate does not match the key in key"},
		{leaf.Cert, ecKey, "cert: line 1: the first certificate does not match"},
		{leaf.Private, leaf.Cert, "cert: expected a certificate, found PRIVATE KEY"},
		{leaf.Cert, encrypted, "key: line 1: the key is encrypted"},
		{leaf.Cert, "", "key is not a PEM file"},
	} {
		write(t, "cert", c.cert)
		write(t, "key", c.key)
		pair, err := ReadKeyPair("cert", "key")
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint("warnings ", pair.Warnings(time.Now()))
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

func TestRootsWarnOnlyIfAllHaveExpired(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, want := range map[string]int{old.Cert + root.Cert: 0, old.Cert: 1} {
		write(t, "ca", text)
		if _, warnings, err := ReadRoots("ca", time.Now()); err != nil || len(warnings) != want {
			t.Errorf("got %q, %v; want %d warnings", warnings, err, want)
		}
	}
}

// Whatever encoding/pem reads from a clean file, Parse must read too, and no input may crash it.
func FuzzParse(f *testing.F) {
	f.Add([]byte("text\n" + leaf.Cert + leaf.Private[:60]))
	f.Fuzz(func(t *testing.T, data []byte) {
		Parse("f", data)
		encoded := pem.EncodeToMemory(&pem.Block{Type: "DATA", Bytes: append(data, 1)})
		if file := Parse("f", encoded); len(file.Blocks) != 1 || string(file.Blocks[0].Bytes) != string(data)+"\x01" {
			t.Errorf("got %+v", file)
		}
	})
}
