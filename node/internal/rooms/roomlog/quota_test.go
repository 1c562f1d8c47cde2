package roomlog

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

const testQuota = 10_000

func (n *node) limitUsers() *node {
	n.broker.Admission().Quotas.SetLimit(func(string) int { return testQuota })
	return n
}

func (n *node) uses(user string, own, forOthers int) {
	n.t.Helper()
	totals := n.storage.admission.Quotas.Totals()
	if totals[journal.QuotaKey{User: user}] != own ||
		totals[journal.QuotaKey{User: user, ForOthers: true}] != forOthers {
		n.t.Errorf("%s does not use %d bytes, and %d for others: %v", user, own, forOthers, totals)
	}
}

// store appends an entry that is charged exactly so many bytes.
func (n *node) store(user string, bytes int, own *int) error {
	q := roomwire.LogRequest{Room: "r", Writer: randomID(), First: 1, Own: own}
	_, err := n.Append(&q, user, body([]string{strings.Repeat("x", bytes-blockOverhead-2)}))
	return err
}

func (n *node) compact(user string, bytes int, q roomwire.LogRequest) error {
	q.Room, q.LogPosition, q.Snapshot, q.Size = "r", n.read("r").end, randomID(), bytes-blockOverhead
	_, err := n.Snapshot(&q, user, make([]byte, q.Size))
	return err
}

func TestASnapshotIsPaidByThoseWhoPaidForItsEntries(t *testing.T) {
	n := start(t, &journaltest.Log{}, roomy).limitUsers()
	check(t, n.store("alice", 9000, nil))
	check(t, n.store("bob", 3000, nil))
	check(t, n.compact("guest", 8000, roomwire.LogRequest{}))
	n = n.restart().limitUsers()
	n.uses("alice", 6000, 0)
	n.uses("bob", 2000, 0)
	n.uses("guest", 0, 0)

	// Bob replaces his part by a larger one, for which there is no room beside the old one.
	fails(t, n.store("bob", 9000, nil), broker.ErrStorageQuota)
	rewrite := roomwire.LogRequest{Rewrite: true, Added: 9000, Payers: map[string]int{"alice": 6000}}
	check(t, n.compact("bob", 15_000, rewrite))
	n.uses("alice", 6000, 0)
	n.uses("bob", 9000, 0)
	rewrite.Added, rewrite.Payers["alice"] = 0, 99_000
	fails(t, n.compact("bob", 17_000, rewrite), broker.ErrStorageQuota)
	n.checkEmpty("r")
}

func TestStoringForOthersHasItsOwnQuota(t *testing.T) {
	n := start(t, &journaltest.Log{}, roomy).limitUsers()
	check(t, n.store("guest", 9000, new(100)))
	n = n.restart().limitUsers()
	n.uses("guest", 100, 8900)
	fails(t, n.store("guest", 2000, new(0)), broker.ErrStorageQuota)
	check(t, n.store("guest", 9900, nil))
	n.checkEmpty("r")
	n.uses("guest", 0, 0)
}

func TestNoSnapshotRaisesTheChargeOfAnotherUser(t *testing.T) {
	random, users := rand.New(rand.NewPCG(1, 1)), []string{"", "a", "b", "c"}
	amount := func() int { return random.IntN(1<<random.IntN(31)) - 5 }
	for range 5000 {
		paid, q := charges{}, roomwire.LogRequest{Payers: map[string]int{}}
		for range random.IntN(6) {
			paid[journal.QuotaKey{User: users[random.IntN(4)], ForOthers: random.IntN(2) == 0}] = max(amount(), 0)
			q.Payers[users[random.IntN(4)]] = amount()
		}
		if random.IntN(2) == 0 {
			q.Added, q.Own = amount(), new(amount())
		}
		bytes := max(amount(), 1)
		got := divide(&q, "a", bytes, paid)
		for a, charge := range got {
			mayRise := a.User == "a" && (q.Added > 0 || bytes > paid.total())
			if charge < 0 || charge > paid[a] && !mayRise || got.total() != bytes {
				t.Fatalf("%d bytes in place of %v, with %+v: %v", bytes, paid, q, got)
			}
		}
	}
}
