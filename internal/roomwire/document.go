package roomwire

import "strings"

// IsDocument reports whether Yjs providers use a room of this name. Only the name counts, because no member can change
// it. An escaped dot belongs to an ID, such as that of a chat which a user has called notes.yjs.
func IsDocument(room string) bool {
	name, found := strings.CutSuffix(room, ".yjs")
	backslashes := len(name) - len(strings.TrimRight(name, `\`))
	return found && backslashes%2 == 0
}
