// Package tokenuser tells the users of a runtime apart by their tokens, which works offline too. web/src/base/user.ts
// is the same in TypeScript. Nothing here verifies a token: the node does that.
package tokenuser

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
)

// ErrOtherUser means that a token is not for the user to whom the runtime belongs.
var ErrOtherUser = errors.New("the token is for another user")

// A Mark names a user, by a claim of the user's tokens. The zero Mark is nobody.
type Mark struct {
	Claim string `json:"claim"`
	Value string `json:"value"`
}

// An Owner is the user to whom a runtime belongs. The first token decides who that is. It is safe for concurrent use.
type Owner struct {
	save func(Mark) error

	mu     sync.Mutex
	mark   Mark
	claims map[string]any // of the latest token
}

// NewOwner returns the owner with a stored mark, which may be zero. save is called to replace that mark.
func NewOwner(stored Mark, save func(Mark) error) *Owner { return &Owner{mark: stored, save: save} }

// Check takes a token that is about to be used, and fails if it is another user's.
func (o *Owner) Check(token string) error {
	claims := claimsOf(token)
	if claims == nil {
		return nil // it logs in nobody
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.mark == (Mark{}) {
		o.claims = claims
		return o.identifyBy("sub")
	}
	if markOf(claims, o.mark.Claim) != o.mark {
		return fmt.Errorf("%w than %q, to whom this runtime belongs", ErrOtherUser, o.mark.Value)
	}
	o.claims = claims
	return nil
}

// IdentifyBy takes the name of the claim in which the node reads the user.
func (o *Owner) IdentifyBy(claim string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.identifyBy(claim)
}

func (o *Owner) identifyBy(claim string) error {
	mark := markOf(o.claims, claim)
	if o.claims == nil || mark == o.mark {
		return nil
	}
	if err := o.save(mark); err != nil {
		return err
	}
	o.mark = mark
	return nil
}

// IsJWT reports whether a text has the form of a JWT.
func IsJWT(text string) bool { return claimsOf(text) != nil }

// claimsOf returns the claims of a JWT, or nil for any other text.
func claimsOf(token string) (claims map[string]any) {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return nil
	}
	payload, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(parts[1], "="))
	if err != nil {
		return nil
	}
	decoder := json.NewDecoder(bytes.NewReader(payload))
	decoder.UseNumber() // a float64 would give two long IDs the same text
	if decoder.Decode(&claims) != nil {
		return nil
	}
	return claims
}

func markOf(claims map[string]any, name string) Mark {
	mark := Mark{Claim: name}
	if value := find(claims, name); value != nil {
		mark.Value = fmt.Sprint(value)
	}
	return mark
}

// find returns a claim, or nil. As at the node, a name with dots is first taken whole, and then as a path into nested
// objects.
func find(claims map[string]any, name string) any {
	value := claims[name]
	for i := 0; i < len(name) && value == nil; i++ {
		if inner, ok := claims[name[:i]].(map[string]any); ok && name[i] == '.' {
			value = find(inner, name[i+1:])
		}
	}
	return value
}
