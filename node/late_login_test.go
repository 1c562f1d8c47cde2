package node

import (
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
)

// checkLateLogins logs a runtime in at newer, and then on sockets that it had opened to older before.
func checkLateLogins(older, newer *world) {
	for _, kind := range []string{"open", "re-open"} {
		first := older.enter().announced()
		abandoned := first.again()
		current := newer.dial(true)
		current.open(first.key)
		current.announced()

		token := ""
		if kind == "re-open" {
			token = current.token
		}
		login := strings.Replace(abandoned.openMessage(kind, token), `"body":{`, `"body":{"orOpen":true,`, 1)
		abandoned.expect(503, login)
		abandoned.expectClose(websocket.StatusTryAgainLater)
		current.quiet()

		older.dial(true).open(first.key) // another run would try again
		current.expectClose(closeReplaced)
	}
}

func (u *user) expectClose(want websocket.StatusCode) {
	u.t.Helper()
	if got := u.closed(); got != want {
		u.t.Errorf("closed with %d, want %d", got, want)
	}
}

func TestLateLoginDoesNotReplaceANewerSocket(t *testing.T) {
	w := newWorld(t, nil)
	checkLateLogins(w, w)
}

func TestLateLoginDoesNotReplaceANewerSocketAtAnotherNode(t *testing.T) {
	a, b, _ := newCluster(t, nil)
	checkLateLogins(a, b)
}

// A node that wakes from a pause can read the late login before the news of the newer one.
func TestLateLoginThatAnotherNodeAcceptedDoesNotEndTheClient(t *testing.T) {
	a, b, _ := newCluster(t, nil)
	current := b.enter().announced()
	late := `{"stamp":9000000000000000000,"connected":true,"socketAge":3600000000000,"login":{}}`
	a.node.directory.runtimes.Set(current.url, late)
	current.expectClose(websocket.StatusTryAgainLater)
	current.again().open(current.key)
}

func TestDelayedAnnouncementStillShowsAnOlderSocket(t *testing.T) {
	local := &client{upgradedAt: time.Now().Add(-time.Minute)}
	login := local.upgradedAt.Add(2 * time.Second)
	for age, want := range map[time.Duration]bool{time.Second: false, 3 * time.Second: true} {
		a := attachment{announcement: announcement{Stamp: uint64(login.UnixMicro()), SocketAge: age}}
		if got := a.hasOlderSocket(local); got != want {
			t.Errorf("a socket of %v counts as older: %v", age, got)
		}
	}
}
