package accesstest

import (
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/runtime/message"
)

type (
	fields       = testclient.Fields
	nativeClient = testclient.NativeClient
	source       = testclient.Source
	answer       = message.DestinationAnswer
)

func must[T any](value T, err error) T { return testclient.Must(value, err) }

// sending takes the indirect way of a protocol for about half of the names.
func sending(to, body string, retain bool) testclient.Message {
	return testclient.Message{To: to, Body: body, Retain: retain, Indirect: len(to)%2 == 1}
}
