package savefolder

import (
	"cmp"
	"regexp"
	"strings"
	"unicode"
)

var (
	// specialName matches names that need a prefix: hidden files, which configure shells and tools, names that look
	// like command options, and Windows device names.
	specialName   = regexp.MustCompile(`(?i)^[.-]|^(con|prn|aux|nul|conin\$|conout\$|(com|lpt)[0-9¹²³]) *(\.|$)`)
	fileExtension = regexp.MustCompile(`(\.tar)?\.[[:alnum:]]{1,16}$`)
)

// safeName reduces a sender's file name to one that is harmless on every system.
func safeName(name string) (stem, extension string) {
	name = strings.Map(func(r rune) rune {
		if strings.ContainsRune(`<>:"|?*`, r) ||
			unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control) {
			return '_'
		}
		return r
	}, name[strings.LastIndexAny(name, `/\`)+1:])
	name = cmp.Or(strings.TrimRight(strings.TrimSpace(name), ". "), "file")
	if specialName.MatchString(name) {
		name = "_" + name
	}
	const maxStem = 220 // of 255 bytes, which leaves room for a number and the extension
	extension = fileExtension.FindString(name)
	return strings.ToValidUTF8(name[:min(len(name)-len(extension), maxStem)], ""), extension
}
