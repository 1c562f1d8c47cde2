package auth

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// maxExpansions limits how many strings one template expands to, since several list claims multiply.
const maxExpansions = 4096

var placeholder = regexp.MustCompile(`\{[^{}]*\}`)

// placeholderMark marks the position of a placeholder. It has no special meaning in a pattern or name, so a template
// can be validated like one.
const placeholderMark = "\x00"

// A template is a configured text with placeholders, such as rooms.{org}.#.
type template struct {
	text   string   // with a placeholderMark for each placeholder
	claims []string // one for each placeholder
}

func parseTemplate(text string) (template, error) {
	var t template
	t.text = placeholder.ReplaceAllStringFunc(text, func(found string) string {
		t.claims = append(t.claims, strings.TrimSpace(found[1:len(found)-1]))
		return placeholderMark
	})
	if strings.ContainsAny(t.text, "{}") || strings.Contains(text, placeholderMark) || slices.Contains(t.claims, "") {
		return t, fmt.Errorf("%q: write a placeholder as {claim}", text)
	}
	if strings.Contains(t.text, `\`+placeholderMark) { // it would escape the value's own escape character
		return t, fmt.Errorf("%q: a backslash cannot stand before a placeholder", text)
	}
	return t, nil
}

// explain puts the placeholders back into an error that quotes the template's text.
func (t template) explain(err error) error {
	text := strings.ReplaceAll(err.Error(), `\x00`, placeholderMark)
	for i := 0; len(t.claims) > 0 && strings.Contains(text, placeholderMark); i++ {
		text = strings.Replace(text, placeholderMark, "{"+t.claims[i%len(t.claims)]+"}", 1)
	}
	return errors.New(text)
}

// expand returns a string for each combination of the claims' values, and none if a claim is absent. literal escapes a
// value so that it matches only itself, or returns "" if that is impossible.
func (t template) expand(a attributes, literal func(string) string) ([]string, error) {
	claims := slices.Compact(slices.Sorted(slices.Values(t.claims))) // a repeated claim has the same value each time
	values := make([][]string, len(claims))
	count := 1
	for i, claim := range claims {
		for _, value := range a.values(claim) {
			value = literal(value)
			if value != "" {
				values[i] = append(values[i], value)
			}
		}
		count = min(count*len(values[i]), maxExpansions+1)
	}
	if count > maxExpansions {
		return nil, fmt.Errorf("the claims %s have more than %d combinations", strings.Join(claims, ", "),
			maxExpansions)
	}
	parts := strings.Split(t.text, placeholderMark)
	texts := make([]string, count)
	chosen := map[string]string{}
	for n := range texts {
		rest := n
		for i, claim := range claims {
			chosen[claim] = values[i][rest%len(values[i])]
			rest = rest / len(values[i])
		}
		texts[n] = parts[0]
		for i, claim := range t.claims {
			texts[n] += chosen[claim] + parts[i+1]
		}
	}
	return texts, nil
}
