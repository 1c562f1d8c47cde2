package compat

import (
	"regexp"
	"slices"
	"testing"
)

// supportedPackages are those of the root's doc.go. They may gain names freely.
var supportedPackages = []string{"host", "identity", "node/auth", "node/server"}

// allowedAdditions has the names that the other importable packages have gained since the latest release, each with the
// reason why no internal package can hold it. TestGoAPI will keep them for good. A release empties the list.
var allowedAdditions = []struct {
	pkg, reason string
	names       []string
}{
	{"node/broker", "they use the private state of queues, consumers or deliveries", []string{
		"Claim", "ClaimOf", "CloseWithBlame", "GiveBack", "HasLossAhead", "Inspect", "LossBefore", "ReachedRevision",
		"ReadPage", "Retire", "VisitAddresses",
	}},
	{"node/broker", "a topic's history shares the broker's private tables and locks", []string{
		"Cursor", "ForwardDeadLetters", "Hold", "HoldHistory", "PositionOf",
	}},
	{"node/broker", "it is a parameter of Hold.Pin", []string{"Absence"}},
	{"node/broker", "their fields have the broker's types, so a move would make an import cycle", []string{
		"ConsumerReport", "Inspection", "QueueName", "Report",
	}},
	{"node/destinations", "it reads the resolver's private rules", []string{"RefusesWhenFull"}},
	{"node/destinations", "applications need it for server.Config.TURNServers", []string{"TURNServer"}},
	{"node/turn", "it shares the private listener with the TURN server", []string{"STUN"}},
	{"node/turn", "it is the result of Server.Stats", []string{"Stats"}},
	{"runtime/frame", "they extend the released constants of the wire format", []string{
		"FeatureRefuseFull", "FeatureRelayOnly", "MaxGrantedHandle", "NoticeHandles",
	}},
	{"runtime/session", "they extend released sets of constants", []string{"PeerFull", "RefuseFull"}},
	{"runtime/snapshot", "they write and read the records of the released Codec, and share its private state", []string{
		"Entries", "List", "Mark", "Open", "Parts", "Series",
	}},
}

// These match apidiff's lines. Methods and fields are left out, because only their type's package can have them.
var (
	addedName    = regexp.MustCompile(`(?m)^- \./([\w/]+)\.(\w+): added$`)
	addedPackage = regexp.MustCompile(`(?m)^- package github\.com/hyroute/hyroute/(\S+): added$`)
)

// checkGoAdditions takes apidiff's report of the changes since the latest release.
func checkGoAdditions(t *testing.T, changes string) {
	for _, match := range addedPackage.FindAllStringSubmatch(changes, -1) {
		if pkg := match[1]; !slices.Contains(supportedPackages, pkg) {
			t.Errorf("package %s is new and not supported: move it under internal/", pkg)
		}
	}
	unexplained := map[string]bool{}
	for _, match := range addedName.FindAllStringSubmatch(changes, -1) {
		if pkg, name := match[1], match[2]; !slices.Contains(supportedPackages, pkg) {
			unexplained[pkg+"."+name] = true
		}
	}
	for _, allowed := range allowedAdditions {
		for _, name := range allowed.names {
			name = allowed.pkg + "." + name
			if !unexplained[name] {
				t.Errorf("%s is released or gone: remove it from allowedAdditions", name)
			}
			delete(unexplained, name)
		}
	}
	for name := range unexplained {
		t.Errorf("%s is new: move it to an internal package, or give the reason in allowedAdditions", name)
	}
}
