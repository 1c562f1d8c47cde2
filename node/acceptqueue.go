package node

import (
	"net/http"
	"runtime"
	"time"
)

// maxAcceptWait keeps a node that is always busy from locking new clients out.
const maxAcceptWait = 2 * time.Second

// An acceptQueue makes new sockets wait while the node has work for connected clients. A client whose answer is late
// opens a spare socket, and gives it up when the answer comes. The node then saves a handshake and a login.
type acceptQueue struct{ turn chan struct{} }

func newAcceptQueue() acceptQueue { return acceptQueue{turn: make(chan struct{}, 1)} }

// wait lets one request pass for each round of the scheduler, which takes no time on an idle node. It reports false if
// the client has given up.
func (q acceptQueue) wait(r *http.Request) bool {
	select {
	case q.turn <- struct{}{}:
		runtime.Gosched()
		<-q.turn
	case <-time.After(maxAcceptWait):
	case <-r.Context().Done():
	}
	return r.Context().Err() == nil
}
