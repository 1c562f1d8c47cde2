package webhook

import (
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

// The form of a symmetric secret in Standard Webhooks.
const (
	secretPrefix = "whsec_"
	minKeyBytes  = 24
	maxKeyBytes  = 64
)

// comment matches a comment up to the end of its line. Base64 can contain slashes, so two slashes start a comment only
// if white space follows.
var comment = regexp.MustCompile(`(?m)(#|(^|[ \t])//[ \t])[^\r\n]*`)

// parseSecrets reads secrets separated by white space or commas. Its errors reveal no part of them.
func parseSecrets(text string) (all keys, err error) {
	secrets, ambiguous := unwrap(strings.FieldsFunc(comment.ReplaceAllString(text, ""), separatesSecrets))
	for _, secret := range secrets {
		key, err := decodeSecret(secret)
		if err != nil {
			return nil, err
		}
		all = append(all, key)
	}
	if all == nil {
		return nil, errors.New("there is no secret in it")
	}
	if ambiguous {
		return nil, fmt.Errorf("it may be %d secrets, or one that was wrapped; a secret has at most %d "+
			"bytes. If there are several, begin each with %s", len(all), maxKeyBytes, secretPrefix)
	}
	return all, nil
}

func separatesSecrets(r rune) bool { return unicode.IsSpace(r) || r == ',' }

// unwrap joins the lines into which openssl and base64 break a long secret; a shell may have replaced the line break by
// a space. A second line that is long enough to be a secret by itself is kept separate, and sets ambiguous.
func unwrap(words []string) (secrets []string, ambiguous bool) {
	for i, word := range words {
		switch {
		case i == 0 || !isFullLine(words[i-1]) || strings.Contains(word, "_"):
			secrets = append(secrets, word)
		case base64.RawStdEncoding.DecodedLen(len(strings.TrimRight(word, "="))) >= minKeyBytes:
			secrets = append(secrets, word)
			ambiguous = true
		case len(word)%4 == 0 || len(word) >= 16: // not a short remark
			secrets[len(secrets)-1] += word
		default:
			secrets = append(secrets, word)
		}
	}
	return secrets, ambiguous
}

// isFullLine reports whether a word has the width at which openssl (64) or base64 (76) begins a new line.
func isFullLine(word string) bool {
	width := len(strings.TrimPrefix(word, secretPrefix))
	return (width == 64 || width == 76) && !strings.HasSuffix(word, "=")
}

func decodeSecret(secret string) ([]byte, error) {
	key, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.TrimPrefix(secret, secretPrefix), "="))
	switch {
	case strings.HasPrefix(secret, "whsk_"):
		return nil, errors.New("asymmetric keys are not supported")
	case err != nil:
		return nil, errors.New("a secret must be whsec_ followed by base64, and a comment must begin with #")
	case len(key) < minKeyBytes || len(key) > maxKeyBytes:
		return nil, fmt.Errorf("a secret must decode to %d to %d bytes, got %d", minKeyBytes, maxKeyBytes, len(key))
	}
	return key, nil
}
