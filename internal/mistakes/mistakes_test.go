package mistakes

import (
	"encoding/base64"
	"encoding/hex"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestReferencesToASecret(t *testing.T) {
	for want, secrets := range map[string][]string{
		"variable": {
			"$JWT_SECRET", "$jwtSecret\n", `"$SECRET"`, "${SECRET}", "${SECRET:?unset}", "$(SECRET)", "%SECRET%",
			"$(cat /run/secrets/jwt)", "`openssl rand -hex 32`", "{{ .Values.secret }}", "${{ secrets.JWT }}",
			"$env:SECRET", "prod-$JWT_SECRET",
		},
		"path": {
			"/run/secrets/jwt", "/tmp/Case-A1/x", "./jwt", "../jwt", "~/jwt", `C:\keys\jwt`, "file:///jwt", "@/etc/jwt",
			"secrets/production/jwt", "JWT-signing-secret.txt", "/Users/Ann/jwt", "$CREDENTIALS_DIRECTORY/jwt",
		},
	} {
		for _, secret := range secrets {
			if got := InSecret(secret); !strings.Contains(got, want) {
				t.Errorf("%q: got %q, want %q", secret, got, want)
			}
		}
	}
}

func TestRandomSecretsCauseNoWarning(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	secrets := []string{"correct horse battery staple", "a-secret-of-thirty-two-bytes-or-more", "p$ss/W0rd%x{y}"}
	for i := range 1000 {
		key := make([]byte, 32+i%3*8)
		random.Read(key)
		secrets = append(secrets,
			hex.EncodeToString(key), base64.StdEncoding.EncodeToString(key), base64.RawURLEncoding.EncodeToString(key))
	}
	for _, secret := range secrets {
		if got := InSecret(secret); got != "" {
			t.Errorf("%q %s", secret, got)
		}
	}
}

func TestItems(t *testing.T) {
	for item, want := range map[string]string{
		"a,b": "','", "a; b": "';'", "a，b": "'，'", "a\nb": `'\n'`, "a b": "a space", "a\r": "white space",
		"a\u200b": "invisible", "a\u00a0b": "invisible", "$BANNED": "variable", `"a"`: "quotes", "[a]": "brackets",
		"ann@example.org": "", "auth0|123": "", "CN=Domain Admins,DC=example": "", "[::1]": "", "{org}-*": "",
		"$users.*": "", "Zoë": "",
	} {
		if got := InItem(item); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: got %q, want %q", item, got, want)
		}
	}
}
