package destinations

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/hyroute/hyroute/runtime/address"
)

var errSlash = errors.New(`write a slash within a word as \/`)

// readPattern returns the canonical form of a configured pattern. It refuses patterns in another syntax, which would
// match nothing and so leave a restriction without effect. A backslash marks such a character as literal.
func readPattern(pattern string, s address.Syntax) (string, error) {
	if hasTooManyWords(pattern, s) {
		return "", configError("CONFIG_MATCH_INVALID", fmt.Sprintf("%.60s...", pattern), "%v", errTooManyWords)
	}
	canonical, err := readWords(pattern, s)
	if errors.Is(err, errSlash) {
		err = adviseOnSlashes(pattern, s)
	}
	if err != nil {
		return "", configError("CONFIG_MATCH_INVALID", pattern, "%v", err)
	}
	return canonical, nil
}

func readWords(pattern string, s address.Syntax) (_ string, err error) {
	if hasQualifier(pattern) {
		return "", errSlash
	}
	words := s.Split(pattern)
	last := words[len(words)-1]
	endsInSpace := strings.TrimRightFunc(last, unicode.IsSpace) != last && !endsInEscapedSpace(last)
	if strings.TrimLeftFunc(pattern, unicode.IsSpace) != pattern || endsInSpace {
		return "", errors.New("the pattern starts or ends with white space; put a backslash before it if it is meant")
	}
	for i, word := range words {
		if words[i], err = readWord(word, s); err != nil {
			return "", err
		}
	}
	return strings.Join(words, string(s.Separator)), nil
}

// readWord converts a word of a pattern to the form that it has in a name.
func readWord(word string, s address.Syntax) (string, error) {
	switch unescaped := strings.TrimPrefix(word, `\`); {
	case isWildcard(unescaped, s), unescaped == string(s.Separator):
		return word, nil
	case slices.Contains(foreignWildcards, word):
		const format = `%s is not a wildcard here; write %c for one word, %c for any number, or \%[1]s for the character`
		return "", fmt.Errorf(format, word, s.One, s.Any)
	case slices.Contains(foreignWildcards, unescaped):
		return unescaped, nil
	}
	plain, bare := unescapeReserved(unescapeEdges(word), s)
	switch {
	case strings.Contains(bare, "/"):
		return "", errSlash
	case bare != "":
		const format = "a wildcard must be a whole word, as in orders%c%c; put a backslash before a literal one"
		return "", fmt.Errorf(format, s.Separator, s.Any)
	}
	return plain, nil
}

// hasQualifier reports whether a pattern looks like queue:///orders or /queue/orders.
func hasQualifier(pattern string) bool {
	return strings.Contains(pattern, "://") || strings.HasPrefix(pattern, "/")
}

// adviseOnSlashes returns an error that suggests valid replacements for a pattern with an unescaped slash.
func adviseOnSlashes(pattern string, s address.Syntax) error {
	separator := string(s.Separator)
	literal := strings.NewReplacer(`\\`, `\\`, `\/`, `\/`, "/", `\/`).Replace(pattern)
	split := strings.NewReplacer(`\/`, `\/`, "/", separator, "+", string(s.One)).Replace(pattern)
	_, literalErr := readWords(literal, s)
	_, splitErr := readWords(split, s)

	var advice []string
	switch first := s.Split(pattern)[0]; {
	case first == usersWord, first == "rooms" && literalErr == nil: // a slash there is part of an ID or a room's name
	case hasQualifier(pattern):
		advice = append(advice, "a pattern is a bare name, without queue:// or /queue/")
	case splitErr == nil:
		advice = append(advice, fmt.Sprintf("patterns separate words with %q, for MQTT too; write %s", separator,
			split))
	}
	if literalErr == nil {
		advice = append(advice, "for a slash within a word, write "+literal)
	} else {
		advice = append(advice, errSlash.Error())
	}
	return errors.New(strings.Join(advice, "; "))
}

// readTailWildcard turns ActiveMQ's news.> into news.#. Read literally, the name would give a subscription that never
// receives a message.
func readTailWildcard(r *address.Reading, s address.Syntax) error {
	if !strings.Contains(r.Name, ">") || s.One == '>' || s.Any == '>' {
		return nil
	}
	words := s.Split(r.Name)
	switch i := slices.Index(words, ">"); {
	case i < 0:
		return nil
	case i < len(words)-1:
		return refuse(address.UnsupportedName, "wildcard-position")
	case r.Queue != "":
		return refuse(address.MalformedName, "wildcard-with-fqqn")
	}
	r.Name = strings.TrimSuffix(r.Name, ">") + string(s.Any)
	r.Pattern = true
	return nil
}
