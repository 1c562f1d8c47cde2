package mistakes

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

var (
	// variable finds a reference that a shell, Kubernetes, Windows or a template should have replaced.
	variable = regexp.MustCompile(`^["']?(\$(env:)?[A-Za-z_]\w*|%[A-Za-z_]\w*%|\$\(.+\)|` + "`.+`" + `)["']?$|` +
		`\$\{\w+(:?[-?].*)?\}|\$\([A-Z_][A-Z0-9_]+\)|\$[A-Z]{2,}_[A-Z0-9_]{3,}$|\{\{ ?[.\w].*\}\}`)

	// filePath is narrow, because one in 64 random secrets in base64 starts with a slash.
	filePath = regexp.MustCompile(`^["'@]?(` + strings.Join([]string{
		`(\.{1,2}|~|\$[A-Z_]{3,})[/\\].*`,
		`([A-Za-z]:[/\\]|\\\\\w+\\|file:).*`,
		`/([a-z][a-z0-9_.-]{2,}|Users|Volumes|Library)/[^+=]+`,
		`[a-z_.-]+([/\\][a-z0-9_.-]+)+`,
		`[\w./\\-]+\.(txt|key|pem|secret|env|json|ya?ml)`,
	}, "|") + `)["']?$`)

	// distinguishedName matches the LDAP names that identity providers use for users and groups.
	distinguishedName = regexp.MustCompile(`^[A-Za-z]+=[^,;\n]+(, ?[A-Za-z]+=[^,;\n]+)+$`)
	enclosed          = regexp.MustCompile(`^(".*"|'.*'|\[[^:]*\])$`)
)

// InSecret says why a secret seems to be a reference to the real one, which others could guess, or returns "".
func InSecret(secret string) string {
	switch secret = strings.TrimSpace(secret); {
	case variable.MatchString(secret):
		return "looks like a variable that was not expanded"
	case filePath.MatchString(secret):
		return "looks like the path of a file"
	}
	return ""
}

// InItem says why an item of a list seems to be several, or to hold more than its value. Otherwise it returns "".
func InItem(item string) string {
	if warning := InPhrase(item); warning != "" {
		return warning
	}
	if strings.Contains(item, " ") && !distinguishedName.MatchString(item) {
		return "is one item, although it holds a space"
	}
	return ""
}

// InPhrase is InItem for an item in which spaces between words are meant.
func InPhrase(item string) string {
	trimmed := strings.TrimSpace(item)
	separator := strings.IndexAny(trimmed, ",;，；、\n\t")
	switch {
	case separator >= 0 && !distinguishedName.MatchString(trimmed):
		return fmt.Sprintf("is one item, although it holds %q", []rune(trimmed[separator:])[0])
	case trimmed != item:
		return "has white space at one end, which is part of the item"
	case strings.ContainsFunc(item, func(r rune) bool { return !unicode.IsPrint(r) }):
		return "holds an invisible character"
	case variable.MatchString(item):
		return "looks like a variable that was not expanded"
	case enclosed.MatchString(item):
		return "has quotes or brackets around it, which are part of the item"
	}
	return ""
}
