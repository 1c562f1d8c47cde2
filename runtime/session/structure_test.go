package session

import (
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/structure"
)

func TestTheSessionsPartsAreSmallAndOwnTheirFields(t *testing.T) {
	pkg := structure.Load(t, ".")[0]
	parts := []string{"handshake", "sendHalf", "receiveHalf", "transmitter", "ackTimer", "incomingFlows"}
	pkg.CheckAssignments(t, parts...)
	for _, name := range append(parts, "Session") {
		if fields, methods := pkg.Struct(name).NumFields(), pkg.Methods(name); fields > 25 || methods > 40 {
			t.Errorf("%s has %d fields and %d methods, want at most 25 and 40", name, fields, methods)
		}
	}
}
