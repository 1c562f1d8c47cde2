package endurance_test

import (
	"slices"
	"testing"
)

// A bound replaces a number in the product's source, so that the product needs no option for this test.
type bound struct {
	folder string
	before string // a regular expression for the text before the number
	value  string
}

func constant(folder, name, value string) bound { return bound{folder, `\b` + name + ` += `, value} }

// smallCaches are the caches that only a count limits. The first rounds fill them at these sizes.
var smallCaches = []bound{
	{"runtime/session", `\bSessions: `, "96"},
	{"runtime/session", `\.goneSessions > `, "10_000"}, // a node must not need that limit
	{"runtime/session", `\bFlows: `, "8"},
	constant("runtime/session", "minReusedHandles", "8"),
	constant("node", "minReusedHandles", "8"),
	constant("node", "maxSignalled", "64"),
	constant("internal/machine", "defaultJournalBytes", "64 << 10"),
	{"runtime/engine", `\bFlows: `, "64"},
	{"runtime/engine", `\bPeerings: `, "128"},
	constant("runtime/frame", "MaxHandle", "127"),
	constant("host", "maxLogEntries", "16"),
	constant("host", "maxOffline", "64"),
	constant("host/internal/rooms", "maxDeparted", "16"),
	constant("node/internal/protocol/native", "maxRemembered", "64"),
	constant("node/internal/protocol/native", "maxStoredIDs", "64"),
	constant("node/internal/protocol/native", "maxOrderedSenders", "64"),
	constant("node/internal/storage/durable", "tailSize", "64 << 10"),
	{"node/internal/storage/durable", `padding := make\(\[\]byte, `, "64 << 10"}, // the tail keeps a whole chunk
	constant("host/internal/rooms/stored", "maxMarks", "32"),
	constant("node/internal/protocol/mqtt", "maxTopicCache", "4096"),
	constant("node/internal/rooms", "maxRecent", "16"),
	constant("node/internal/rooms/roomlog", "minWriters", "16"),
}

const fewSeconds = "4 * time.Second"

// shortRetention ends within seconds what the product keeps for minutes or hours.
var shortRetention = []bound{
	constant("runtime/session", "serverPatience", "4000"),
	constant("runtime/session", "serverRetention", "4000"),
	constant("runtime/session", "recentWindow", "4000"),
	constant("host", "maxEntries", "64"),
	constant("internal/relaycrypt", "maxPeers", "32"),
	constant("internal/relaycrypt", "maxReceiveKeys", "48"),
	{"node", `&l.AbsentAfter, `, fewSeconds},
	{"node", `&l.ForgetAfter, `, "5 * time.Second"},
	{"node", `&l.KeepEntry, `, fewSeconds},
	{"node/internal/registry", `\treturn e.Ends\(\).Add\(`, "r.KeepEntry - e.Expires"},
	{"node/internal/rooms/roomlog", ` ScrubDelay: `, fewSeconds},
	constant("node/internal/topics", "defaultExpiry", "8 * time.Second"),
	constant("node/internal/topics", "fetchTime", fewSeconds),
	constant("node/server", "sweepInterval", fewSeconds),
	constant("node/internal/cluster", "tombstoneLifetime", "8 * time.Second"),
	constant("node/internal/fanout", "cipherLifetime", fewSeconds),
	constant("node/internal/protocol/httpapi", "keyLifetime", fewSeconds),
	constant("node/internal/protocol/httpapi", "maxIdle", "time.Second / 2"),
	constant("node/internal/protocol/httpapi", "sweepInterval", "time.Second"),
}

// This is a unit test, so that whoever renames or moves a bound learns it at once.
func TestEachBoundMatchesTheSource(t *testing.T) {
	shrink(t, readSources(), slices.Concat(smallCaches, shortRetention))
}
