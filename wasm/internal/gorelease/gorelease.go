// Package gorelease lists the Go releases whose modules packages strip and quicken may rewrite.
package gorelease

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/wasm/internal/format"
)

// verified are the releases whose runtime layout and instruction patterns the rewriters were compared with. Another
// release can pass their structural checks and still move data, or resume a goroutine elsewhere. README.md says what to
// verify before adding one.
var verified = []string{"go1.26", "go1.27"}

var release = regexp.MustCompile(`go1\.\d+`)

// Verified reports whether a version such as "go1.26.8" belongs to a verified release.
func Verified(version string) bool { return slices.Contains(verified, release.FindString(version)) }

// Check returns an error unless a verified release built the module with these sections.
func Check(sections []format.Section) error {
	for _, s := range sections {
		if s.ID != format.CustomSection || !bytes.HasPrefix(s.Body, []byte("\x09producers")) {
			continue
		}
		builder := string(release.Find(s.Body))
		if Verified(builder) {
			return nil
		}
		if builder != "" {
			const text = "the module was built by %s, and only %s modules can be optimized"
			return fmt.Errorf(text, builder, strings.Join(verified, " and "))
		}
	}
	return errors.New("the module does not say which Go version built it")
}
