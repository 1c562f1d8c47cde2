package auth

import (
	"cmp"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/hyroute/hyroute/internal/pemfile"
	"github.com/hyroute/hyroute/internal/textfile"
)

// parseJWKS parses a JSON Web Key Set. It skips keys that it cannot use, as RFC 7517 section 5 asks. allowSecrets is
// false for a document from a URL, because a published shared secret is not secret.
func parseJWKS(document []byte, allowSecrets bool) ([]key, error) {
	var set object
	var entries []json.RawMessage
	text, err := textfile.Decode(document)
	if err != nil {
		return nil, err
	}
	if err, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, &set)); ok {
		return nil, fmt.Errorf("expected a JSON Web Key Set, got invalid JSON: %w", err)
	}
	if json.Unmarshal(set.find("keys"), &entries) != nil {
		keys, faults := parseCertificateMap(set)
		if keys != nil {
			return keys, nil
		}
		if faults != nil {
			return nil, errors.New(strings.Join(faults, "; "))
		}
		if uri := set.text("jwks_uri"); uri != "" {
			return nil, fmt.Errorf("this is an OpenID configuration; use its jwks_uri, %s", uri)
		}
		return nil, errors.New(`expected a JSON Web Key Set: {"keys": [...]}`)
	}
	var keys []key
	var first error
	for _, entry := range entries {
		k, err := parseJWK(entry, allowSecrets)
		first = cmp.Or(first, err)
		if err == nil {
			keys = append(keys, k)
		}
	}
	if len(keys) == 0 && first != nil {
		return nil, fmt.Errorf("no usable signing key; the first: %w", first)
	}
	return keys, nil
}

// parseCertificateMap reads PEM certificates by key id, which is how Firebase documents its keys.
func parseCertificateMap(set object) (keys []key, faults []string) {
	for _, id := range slices.Sorted(maps.Keys(set)) {
		f := pemfile.Parse(fmt.Sprintf("key %.80q", id), []byte(set.text(id)))
		faults = append(faults, f.Faults...)
		if len(f.Blocks) == 0 {
			continue
		}
		value, _ := parsePublicKey(f.Blocks[0].Bytes) // algorithmsOf refuses the result of an error
		algorithms, err := algorithmsOf(value)
		if err != nil {
			faults = append(faults, fmt.Sprintf("%s: a damaged or %v", f.Blocks[0].Place, err))
			continue
		}
		keys = append(keys, key{id, algorithms, value})
	}
	return keys, faults
}

// certificateMapFaults names the entries that parseCertificateMap skips in a document.
func certificateMapFaults(document []byte) []string {
	var set object
	if text, err := textfile.Decode(document); err != nil || json.Unmarshal(text, &set) != nil {
		return nil
	}
	_, faults := parseCertificateMap(set)
	return faults
}

func parseJWK(entry json.RawMessage, allowSecrets bool) (key, error) {
	var o object
	if json.Unmarshal(entry, &o) != nil {
		return key{}, errors.New("it is not a JSON object")
	}
	var operations []string
	_ = json.Unmarshal(o["key_ops"], &operations)
	if use := o.text("use"); use != "" && use != "sig" ||
		len(operations) > 0 && !slices.Contains(operations, "verify") && !slices.Contains(operations, "sign") {
		return key{}, errors.New("it is not for signatures (use, key_ops)")
	}
	value, err := keyValue(o)
	if err != nil {
		return key{}, err
	}
	if _, secret := value.([]byte); secret && !allowSecrets {
		return key{}, errors.New("a shared secret must come from a file")
	}
	k := key{id: o.text("kid"), value: value}
	if k.algorithms, err = algorithmsOf(value); err != nil {
		return key{}, err
	}
	switch algorithm := o.text("alg"); {
	case algorithm == "":
	case !slices.Contains(k.algorithms, algorithm):
		return key{}, fmt.Errorf("its alg is %q, not one of %s", algorithm, strings.Join(k.algorithms, ", "))
	case !slices.Contains(ed25519Algorithms, algorithm):
		k.algorithms = []string{algorithm}
	}
	return k, nil
}

var coordinateBytes = map[string]int{"P-256": 32, "P-384": 48, "P-521": 66}

// keyValue decodes the key of a JWK. It passes only the key material to go-jose, in the form that the RFC asks for.
// Otherwise go-jose would refuse a key because of base64 padding, a coordinate with a leading zero byte too many or too
// few, or a flaw in an unused certificate or thumbprint.
func keyValue(o object) (any, error) {
	clean := map[string]string{"kty": o.text("kty"), "crv": o.text("crv")}
	for _, member := range []string{"n", "e", "x", "y", "k"} {
		number, err := decodeBase64(o.text(member))
		if err != nil {
			return nil, fmt.Errorf("%s is not base64", member)
		}
		if len(number) == 0 {
			continue
		}
		if size := coordinateBytes[clean["crv"]]; size > 0 && member != "k" {
			for len(number) > size && number[0] == 0 {
				number = number[1:]
			}
			number = append(make([]byte, max(0, size-len(number))), number...)
		}
		clean[member] = base64.RawURLEncoding.EncodeToString(number)
	}
	var chain []string
	if clean["n"]+clean["x"]+clean["k"] == "" && json.Unmarshal(o["x5c"], &chain) == nil && len(chain) > 0 {
		der, _ := decodeBase64(chain[0])
		return parsePublicKey(der)
	}
	var k jose.JSONWebKey
	text, _ := json.Marshal(clean)
	err := k.UnmarshalJSON(text)
	return k.Key, err
}

var toBase64URL = strings.NewReplacer("+", "-", "/", "_", "=", "")

// decodeBase64 accepts the standard and the URL alphabet, with or without padding.
func decodeBase64(text string) ([]byte, error) {
	return base64.RawURLEncoding.DecodeString(toBase64URL.Replace(text))
}

// parsePublicKey reads a public key, or the key in a certificate. The rest of a certificate is skipped, because
// crypto/x509 refuses some that providers publish, such as those with a negative serial number.
func parsePublicKey(der []byte) (any, error) {
	var certificate struct {
		Signed struct {
			Version                                           int `asn1:"optional,explicit,tag:0"`
			Serial, Algorithm, Issuer, Validity, Subject, Key asn1.RawValue
		}
	}
	if _, err := asn1.Unmarshal(der, &certificate); err == nil {
		der = certificate.Signed.Key.FullBytes
	}
	if value, err := x509.ParsePKCS1PublicKey(der); err == nil {
		return value, nil
	}
	return x509.ParsePKIXPublicKey(der)
}
