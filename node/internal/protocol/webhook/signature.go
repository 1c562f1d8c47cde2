package webhook

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
)

// keys are the decoded secrets of a webhook. Every request is signed with each key, so a receiver can rotate its secret
// at any time.
type keys [][]byte

// sign returns the webhook-signature header.
func (k keys) sign(id, timestamp string, body []byte) string {
	var header []byte
	for _, key := range k {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(id + "." + timestamp + "."))
		mac.Write(body)
		header = base64.StdEncoding.AppendEncode(append(header, " v1,"...), mac.Sum(nil))
	}
	return string(header[1:])
}
