package roomlog

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

func TestARewriteMakesAllReadersStartAgain(t *testing.T) {
	n := start(t, &journaltest.Log{}, roomy)
	check(t, n.append("r", 1, 1, "a"))
	first := n.read("r").end
	check(t, n.append("r", 1, 2, "b"))
	second := n.read("r").end
	for range 2 { // as after a lost answer
		replaced, err := n.sendPart(&roomwire.LogRequest{Room: "r", LogPosition: first, Snapshot: 1, Rewrite: true}, "A")
		if check(t, err); !replaced {
			t.Fatal("the rewrite was not taken")
		}
	}
	for range 2 {
		n.has("r", "A 1 [b]")
		_, err := n.tryRead("r", second)
		fails(t, err, ErrLost)
		_, err = n.sendPart(&roomwire.LogRequest{Room: "r", LogPosition: second, Snapshot: 2}, "ab")
		fails(t, err, ErrLost)
		n = n.restart()
	}
	n.checkEmpty("r")
}

func TestTheSecretChangesOnlyWithASnapshotOfEverything(t *testing.T) {
	n := start(t, &journaltest.Log{}, roomy)
	change := func(at roomwire.LogPosition) bool {
		q := roomwire.LogRequest{Room: "r", LogPosition: at, Snapshot: 1, Rewrite: true, NewCheck: new("c0ffee")}
		replaced, err := n.sendPart(&q, "sealed")
		check(t, err)
		return replaced
	}
	check(t, n.append("r", 1, 1, "a"))
	early := n.read("r").end
	check(t, n.append("r", 1, 2, "b"))
	end := n.read("r").end
	if change(early) || !n.Opens("r", "") || !change(end) || !change(end) {
		t.Fatal("only the snapshot at the end must be taken, also when it is repeated")
	}
	n = n.restart()
	if fails(t, n.append("r", 1, 3, "c"), ErrWrongSecret); !n.Opens("r", "c0ffee") {
		t.Error("the new secret does not open the log")
	}
}

func TestOnlyOneWriterCreatesALog(t *testing.T) {
	n := start(t, nil, roomy)
	create := func(writer uint64) error {
		_, err := n.Append(&roomwire.LogRequest{Room: "r", Writer: writer, First: 1, Create: true}, "", body([]string{"a"}))
		return err
	}
	check(t, create(1))
	fails(t, create(2), ErrExists)
	check(t, create(1))
	n.has("r", " 0 [a]")
}

func TestAPermanentDeletionOutlastsRestartsAndRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, &journaltest.Log{}, always(destinations.RoomLog{MaxBytes: 1024, MaxAge: time.Hour, Trim: true}))
		check(t, n.append("r", 1, 1, "a"))
		at := n.read("r").end
		for _, room := range []string{"r", "r", "without a log"} {
			_, err := n.DeletePermanently(room, "alice")
			check(t, err)
			n.Delete(&roomwire.LogRequest{Room: room})
			time.Sleep(2 * emptyLifetime)
			n = n.restart()
			fails(t, n.append(room, 1, 2, "b"), ErrDeleted)
			_, err = n.tryRead(room, at)
			fails(t, err, ErrDeleted)
		}
		n.AllowReuse("r")
		n.AllowReuse("without a log")
		check(t, n.append("r", 1, 2, "b"))
		n.AllowReuse("r")
		n.has("r", " 0 [b]")
		n.checkEmpty("r")
	})
}
