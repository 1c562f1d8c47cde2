package auth

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hyroute/hyroute/node/destinations"
)

// userClaim is the name under which conditions and placeholders find the user, whichever claim it came from.
const userClaim = "user"

// An object is a JSON object. It is used instead of structs, whose fields encoding/json would match in any letter case.
type object map[string]json.RawMessage

// find returns a member, or nil if it is absent or null. A name with dots is first taken whole, as in
// https://example.com/roles, and then as a path into nested objects.
func (o object) find(name string) json.RawMessage {
	if value, ok := o[name]; ok {
		if string(value) == "null" {
			return nil
		}
		return value
	}
	for i := range len(name) {
		var inner object
		if name[i] == '.' && json.Unmarshal(o[name[:i]], &inner) == nil {
			if value := inner.find(name[i+1:]); value != nil {
				return value
			}
		}
	}
	return nil
}

// text returns a member that is a string, or "".
func (o object) text(name string) (text string) {
	_ = json.Unmarshal(o[name], &text)
	return text
}

// attributes are the client's data that conditions and placeholders can refer to. The zero value is an anonymous
// client.
type attributes struct {
	user   string
	claims object // nil without a token
}

// values returns a claim as sorted, distinct, non-empty strings: a single value, the items of a list, or the keys of an
// object.
func (a attributes) values(claim string) (texts []string) {
	var value any
	if claim == userClaim || claim == "sub" && a.claims == nil {
		value = a.user
	} else {
		decoder := json.NewDecoder(bytes.NewReader(a.claims.find(claim)))
		decoder.UseNumber() // a float64 would give two long ids the same text
		_ = decoder.Decode(&value)
	}
	items := []any{value}
	switch v := value.(type) {
	case []any:
		items = v
	case map[string]any:
		texts = slices.Collect(maps.Keys(v))
	case string:
		if claim == "scope" || claim == "scp" { // RFC 8693 section 4.2
			items = nil
			texts = strings.Split(v, " ")
		}
	}
	for _, item := range items {
		switch v := item.(type) {
		case string:
			texts = append(texts, v)
		case json.Number:
			texts = append(texts, v.String())
		case bool:
			texts = append(texts, strconv.FormatBool(v))
		}
	}
	slices.Sort(texts)
	return slices.DeleteFunc(slices.Compact(texts), func(text string) bool { return text == "" })
}

func (a attributes) meet(c destinations.Condition) bool {
	for claim, wanted := range c {
		if !slices.ContainsFunc(a.values(claim), func(value string) bool { return slices.Contains(wanted, value) }) {
			return false
		}
	}
	return true
}

// checkCondition refuses a condition that could never hold. path is its key in the configuration.
func checkCondition(path string, c destinations.Condition) error {
	for claim, values := range c {
		if claim == "" || len(values) == 0 || slices.Contains(values, "") {
			return fmt.Errorf("%s: the claim %q needs a value, or a list of values", path, claim)
		}
	}
	return nil
}

// checkFixedCondition is like checkCondition, but also refuses placeholders. It is for conditions that involve no
// second user to whom a placeholder could refer.
func checkFixedCondition(path string, c destinations.Condition) error {
	for claim, values := range c {
		if i := slices.IndexFunc(values, placeholder.MatchString); i >= 0 {
			return fmt.Errorf("%s: the claim %q is compared with fixed values; %q is a placeholder", path, claim,
				values[i])
		}
	}
	return checkCondition(path, c)
}
