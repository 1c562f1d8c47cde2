// Package tracecontext passes W3C Trace Context between HTTP requests and the headers of messages.
package tracecontext

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
)

const (
	parentKey     = "traceparent"
	stateKey      = "tracestate"
	maxValueBytes = 512 // as much of a state as the standard wants passed on
)

var (
	// A later version may add fields.
	parentSyntax = regexp.MustCompile(`^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}(-[!-~]*)?$`)
	stateSyntax  = regexp.MustCompile(`^[\t -~]+$`)
)

// ToMessage adds a request's context to a message's headers, unless those have their own.
func ToMessage(request http.Header, headers [][2]string) [][2]string {
	parents := request["Traceparent"]
	if len(parents) != 1 || slices.ContainsFunc(headers, isContext) {
		return headers
	}
	return slices.Concat(headers, valid(parents[0], strings.Join(request["Tracestate"], ",")))
}

// FromMessage returns the HTTP headers for a message whose headers get looks up.
func FromMessage(get func(key string) string) [][2]string {
	return valid(get(parentKey), get(stateKey))
}

func isContext(header [2]string) bool { return header[0] == parentKey || header[0] == stateKey }

// valid leaves out what is malformed, as the standard requires.
func valid(parent, state string) [][2]string {
	if parent == "" || len(parent) > maxValueBytes || !parentSyntax.MatchString(parent) {
		return nil
	}
	if len(state) > maxValueBytes || !stateSyntax.MatchString(state) {
		return [][2]string{{parentKey, parent}}
	}
	return [][2]string{{parentKey, parent}, {stateKey, state}}
}
