package destinations

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/hyroute/hyroute/runtime/address"
)

// placeholder finds the claims in a grant's pattern. Their names may contain dots.
var placeholder = regexp.MustCompile(`\{[^{}]*\}`)

// UserPatternWarning returns why a valid pattern below $users does not match the users that it seems to, or "".
func UserPatternWarning(pattern string, s address.Syntax) string {
	if !strings.HasPrefix(pattern, usersWord) {
		return ""
	}
	canonical, err := readPattern(placeholder.ReplaceAllString(pattern, "x"), s)
	words := s.Split(canonical)
	switch {
	case err != nil || words[0] != usersWord:
		return ""
	case len(words) != 2:
		const format = `the pattern %s cannot match a group of users, or an ID by its parts: a user's ID is the one word ` +
			`after $users. Write $users%c%c for all users, or an ID as "hyroute escape" prints it`
		return fmt.Sprintf(format, pattern, s.Separator, s.One)
	case hasLoneBackslash(words[1], s):
		return fmt.Sprintf(`the pattern %s matches no user; write a backslash in an ID as \\`, pattern)
	}
	return ""
}

func hasLoneBackslash(word string, s address.Syntax) bool {
	unpaired := strings.NewReplacer(`\\`, "", `\`+string(s.Separator), "").Replace(word)
	return strings.Contains(unpaired, `\`) && !isWildcard(word[1:], s)
}

// checkUserPatterns refuses a configured permission that has a UserPatternWarning.
func checkUserPatterns(path string, rights []Right, s address.Syntax) error {
	for i, r := range rights {
		if mistake := UserPatternWarning(r.Pattern, s); mistake != "" {
			return fmt.Errorf("%s.rights[%d]: %s", path, i, mistake)
		}
	}
	return nil
}
