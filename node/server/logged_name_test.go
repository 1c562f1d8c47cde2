package server

import "testing"

func TestTemporaryNamesAreNotLogged(t *testing.T) {
	for name, want := range map[string]string{
		"temp-queue:///secret": "temp-queue:///hidden",
		"temp-topic:///secret": "temp-topic:///hidden",
		"queue:///temp-queue":  "queue:///temp-queue",
	} {
		if got := loggedName(name); got != want {
			t.Errorf("%s is logged as %s", name, got)
		}
	}
}
