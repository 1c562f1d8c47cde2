// Package dedupheader recognizes the headers with which other brokers drop duplicates. The node does not do that, so it
// refuses them: a sender who counts on one would have its messages handled twice.
package dedupheader

import "fmt"

// Advice is the cause of a refusal.
const Advice = "duplicate detection is not available"

// Is reports whether a header asks for deduplication.
func Is(key string) bool { return key == "_AMQ_DUPL_ID" || key == "x-deduplication-header" }

// Refusal returns the error for such a header.
func Refusal(key string) error {
	return fmt.Errorf("the %s header is not supported: %s; let the consumer skip repeats by their ID", key, Advice)
}
