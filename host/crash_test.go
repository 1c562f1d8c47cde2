package host

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hyroute/hyroute/runtime/engine"
)

// The first step after system sleep only runs the timers, so it stores none of the events that wait.
func TestStoredIsNotReportedEarlyAfterSleep(t *testing.T) {
	var laptop Laptop
	r := startNode(t).connect(t, Options{Store: t.TempDir(), Clock: laptop.Now, NoDirect: true})
	var atReport int64
	atEnd := make(chan int64, 1)
	r.inbox.put(task(func(l *loop) {
		l.steps()
		laptop.MoveWallClock(time.Minute)
		l.persistence.whenStored(func() { atReport, _ = l.persistence.store.Grown() })
		l.tell(&engine.TimePassed{})
		l.step()
		size, _ := l.persistence.store.Grown()
		atEnd <- size
	}))
	if size := next(t, atEnd); atReport != size {
		t.Errorf("reported as stored with %d of %d bytes in the journal", atReport, size)
	}
}

func TestARequestOutlivesACrashAfterAProvisionalResponse(t *testing.T) {
	n := startNode(t)
	ctx := testContext(t)
	bob := n.connect(t, Options{NoDirect: true})
	options := Options{Name: "alice", Store: t.TempDir(), NoDirect: true}
	alice := n.connect(t, options)
	progressed := make(chan struct{})
	go alice.Ask(ctx, Draft{To: bob.Address(), Value: "work", Progress: func(*Message) { close(progressed) }})
	request, err := bob.Receive(ctx)
	check(t, err)
	request.ReplyCode(100, "begun")
	next(t, progressed)

	// A copy of the running store is what a crash would leave.
	crashed := t.TempDir()
	copied := make(chan error, 1)
	alice.inbox.put(task(func(l *loop) {
		l.steps()
		copied <- os.CopyFS(crashed, os.DirFS(options.Store))
	}))
	check(t, next(t, copied))
	check(t, alice.Close())

	check(t, os.Chmod(filepath.Join(crashed, "key.pem"), 0o600))
	options.Store = crashed
	restored := n.connect(t, options).Restored()
	if len(restored) != 1 {
		t.Fatalf("%d requests were restored, want 1", len(restored))
	}
	request.Reply("finished")
	_, err = restored[0].Wait(ctx)
	check(t, err)
	if answer := restored[0].Answer(); answer == nil || answer.Text() != "finished" {
		t.Errorf("the restored request has the response %v", answer)
	}
}
