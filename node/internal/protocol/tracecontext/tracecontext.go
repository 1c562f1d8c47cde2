// Package tracecontext passes W3C Trace Context between HTTP requests and the headers of messages.
package tracecontext

import (
	"cmp"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

const (
	parentKey = "traceparent"
	stateKey  = "tracestate"
)

// The limits of the standard.
const (
	maxValueBytes = 512 // as much of a state as must be passed on
	maxEntries    = 32
	largeEntry    = 128 // bytes beyond which an entry is the first to be cut
)

var (
	// The groups are the version, the trace ID, the parent ID, and the fields that a later version may add.
	parentSyntax = regexp.MustCompile(`^([0-9a-f]{2})-([0-9a-f]{32})-([0-9a-f]{16})-[0-9a-f]{2}(-[!-~]*)?$`)
	// A value is printable ASCII without a comma or an equals sign.
	entrySyntax = regexp.MustCompile(`^[a-z0-9][a-z0-9_*/@-]{0,255}=[ -+\--<>-~]{1,256}$`)
)

// ToMessage adds a request's context to a message's headers, unless those have their own.
func ToMessage(request http.Header, headers [][2]string) [][2]string {
	parents := request["Traceparent"]
	if len(parents) != 1 || slices.ContainsFunc(headers, isContext) {
		return headers
	}
	return slices.Concat(headers, valid(parents[0], strings.Join(request["Tracestate"], ",")))
}

// ToMessageWithoutState is ToMessage for a message that pages may get. It returns the request's state apart, because
// that holds whatever the backend's tracing has put there.
func ToMessageWithoutState(request http.Header, headers [][2]string) (all [][2]string, state string) {
	all = ToMessage(request, headers)
	if last := len(all) - 1; last >= len(headers) && all[last][0] == stateKey {
		return all[:last], all[last][1]
	}
	return all, ""
}

// FromMessage returns the HTTP headers for a message whose headers get looks up. state is from ToMessageWithoutState.
func FromMessage(get func(key string) string, state string) [][2]string {
	return valid(get(parentKey), cmp.Or(get(stateKey), state))
}

func isContext(header [2]string) bool { return header[0] == parentKey || header[0] == stateKey }

// valid leaves out what is invalid, as the standard requires. A state means nothing without its parent.
func valid(parent, state string) [][2]string {
	parent = trimSpace(parent)
	if !isValidParent(parent) {
		return nil
	}
	state = validState(state)
	if state == "" {
		return [][2]string{{parentKey, parent}}
	}
	return [][2]string{{parentKey, parent}, {stateKey, state}}
}

func isValidParent(parent string) bool {
	if parent == "" || len(parent) > maxValueBytes {
		return false
	}
	fields := parentSyntax.FindStringSubmatch(parent)
	if fields == nil {
		return false
	}
	version, traceID, parentID, more := fields[1], fields[2], fields[3], fields[4]
	return version != "ff" && (version != "00" || more == "") && !isZero(traceID) && !isZero(parentID)
}

func isZero(id string) bool { return strings.Trim(id, "0") == "" }

func trimSpace(text string) string { return strings.Trim(text, " \t") }

// validState returns as much of a state as is passed on, or "" if it is malformed. Of a repeated key, the first entry
// counts, which is the newest.
func validState(state string) string {
	var keys, entries []string
	for entry := range strings.SplitSeq(state, ",") {
		entry = trimSpace(entry)
		if entry == "" {
			continue
		}
		if !entrySyntax.MatchString(entry) {
			return ""
		}
		key, _, _ := strings.Cut(entry, "=")
		if !slices.Contains(keys, key) {
			keys = append(keys, key)
			entries = append(entries, entry)
		}
		if len(entries) == maxEntries {
			break
		}
	}
	return truncate(entries)
}

// truncate joins entries within maxValueBytes. It removes large entries first, and otherwise the last ones.
func truncate(entries []string) string {
	for {
		state := strings.Join(entries, ",")
		if len(state) <= maxValueBytes {
			return state
		}
		cut := len(entries) - 1
		for i, entry := range entries {
			if len(entry) > largeEntry {
				cut = i
			}
		}
		entries = slices.Delete(entries, cut, cut+1)
	}
}
