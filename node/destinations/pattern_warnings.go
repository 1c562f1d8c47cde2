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

// patternWarnings returns the UserPatternWarning of each configured permission that has one.
func (c *Config) patternWarnings() (all []string) {
	syntax, err := c.Syntax()
	if err != nil {
		return nil
	}
	check := func(path string, rights []Right) {
		for i, r := range rights {
			if warning := UserPatternWarning(r.Pattern, syntax); warning != "" {
				all = append(all, fmt.Sprintf("%s.rights[%d]: %s", path, i, warning))
			}
		}
	}
	for i, u := range c.Users {
		check(fmt.Sprintf("users[%d]", i), u.Rights)
	}
	for i, g := range c.Auth.Grants {
		check(fmt.Sprintf("auth.grants[%d]", i), g.Rights)
	}
	return all
}
