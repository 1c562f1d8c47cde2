package destinations

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

// CheckWebhookSource refuses a source that WebhookSource has read from text, if it seems to be a list or has the levels
// of MQTT. Percent-encoding shows that such a name is meant.
func (r *Resolver) CheckWebhookSource(text string, from address.Reading) error {
	rules := r.rules.Load()
	if mistake := cmp.Or(rules.listInName(text, from), rules.levelsInName(text, from)); mistake != "" {
		return fmt.Errorf("%.200q %s", text, mistake)
	}
	return nil
}

// hasPlain reports whether a character is part of a word of the name, and was not percent-encoded in its text.
func (rules *rules) hasPlain(text, name string, c byte) bool {
	special := c == rules.syntax.Separator || c == rules.syntax.One || c == rules.syntax.Any
	encoded := strings.Contains(strings.ToUpper(text), fmt.Sprintf("%%%02X", c))
	return strings.IndexByte(name, c) >= 0 && !special && !encoded
}

func (rules *rules) listInName(text string, from address.Reading) string {
	for _, c := range []byte(",;| ") {
		if rules.hasPlain(text, from.Name, c) {
			return fmt.Sprintf("is one name, not a list; add a webhook for each source, or write %%%02X for a %q in a name",
				c, c)
		}
	}
	return ""
}

func (rules *rules) levelsInName(text string, from address.Reading) string {
	if !rules.hasPlain(text, from.Name, '/') {
		return ""
	}
	separator := string(rules.syntax.Separator)
	name := from.Name
	if asMQTT, err := rules.transports[MQTT].dialect.Read(name); err == nil {
		name = asMQTT.Name
	}
	return fmt.Sprintf("gets nothing from MQTT or from the node's events: names separate words with %q; write %s:///%s, "+
		"or %%2F for a slash within a word", separator, from.Scheme(), name)
}

// WebhookWarning names a name or pattern of the configuration that a source misses only by its letter case, or returns
// "". Some client may use the source all the same.
func (r *Resolver) WebhookWarning(from address.Reading) string {
	rules := r.rules.Load()
	similar := ""
	lower := strings.ToLower(from.Name)
	for _, known := range rules.knownNames() {
		switch folded := strings.ToLower(known); {
		case folded == strings.ToUpper(known): // it has no letters, so it fits any spelling
		case broker.Overlaps(rules.syntax, known, from.Name):
			return ""
		case broker.Overlaps(rules.syntax, folded, lower):
			similar = known
		}
	}
	if similar == "" {
		return ""
	}
	return fmt.Sprintf("%.200q does not match %s, because names are case-sensitive", from.Name, similar)
}

// knownNames returns the names and patterns that the node or its configuration uses, sorted.
func (rules *rules) knownNames() []string {
	names := []string{defaultDeadLetter.Name, EventTopic(string(rules.syntax.Any), rules.syntax).Name}
	for d := range rules.addresses {
		names = append(names, d.Name)
	}
	for _, s := range rules.settings {
		names = append(names, s.Match, s.deadLetter.Name)
	}
	for _, u := range rules.users {
		for _, right := range u.Rights {
			names = append(names, right.Pattern)
		}
	}
	slices.Sort(names)
	return names
}
