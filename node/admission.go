package node

import (
	"container/list"
	"context"
	"runtime"
	"sync"
	"time"
)

const (
	turnsPerCore = 64          // in one round
	longestRound = time.Second // so that other traffic cannot keep newcomers out
)

// An admission lets upgrades and logins pass in rounds, and begins a round when the node has done the work of the last.
// A crowd that logged in all at once would delay every answer, and each late answer causes probes and spare sockets.
//
// No round waits for a client. Logins go before upgrades, so a crowd waits where it costs the node least. Upgrades
// cannot starve, because each causes only one turn for a login.
type admission struct {
	turns   int                       // in one round
	catchUp func(limit time.Duration) // waits until the node has done the work that is queued now

	mu               sync.Mutex
	logins, upgrades turnQueue
	running          bool // runRounds is active
}

// A turnQueue has the turns of one kind.
type turnQueue struct {
	left    int       // in this round; 0 while any waiter is queued
	waiters list.List // of chan struct{}, which is closed at the waiter's turn
}

// refill gives the turns of a new round to those that wait.
func (q *turnQueue) refill(turns int) {
	q.left = turns
	for q.left > 0 && q.waiters.Len() > 0 {
		turn := q.waiters.Remove(q.waiters.Front()).(chan struct{})
		close(turn)
		q.left--
	}
}

func newAdmission(catchUp func(limit time.Duration)) *admission {
	a := &admission{turns: turnsPerCore * max(runtime.GOMAXPROCS(0), 2), catchUp: catchUp}
	a.beginRound()
	return a
}

// awaitUpgrade waits for the turn of a WebSocket upgrade, and reports false if ctx ends first.
func (a *admission) awaitUpgrade(ctx context.Context) bool {
	runtime.Gosched() // a spare socket must not overtake the probe on the old one
	return a.await(ctx, &a.upgrades)
}

// awaitLogin waits for the turn of a socket's first login.
func (a *admission) awaitLogin() { a.await(context.Background(), &a.logins) }

func (a *admission) await(ctx context.Context, queue *turnQueue) bool {
	a.mu.Lock()
	if queue.left > 0 {
		queue.left--
		a.mu.Unlock()
		return true
	}
	turn := make(chan struct{})
	place := queue.waiters.PushBack(turn)
	if !a.running {
		a.running = true
		go a.runRounds()
	}
	a.mu.Unlock()

	select {
	case <-turn:
		return true
	case <-ctx.Done():
		a.mu.Lock()
		defer a.mu.Unlock()
		queue.waiters.Remove(place)
		return false
	}
}

func (a *admission) runRounds() {
	for more := true; more; {
		runtime.Gosched() // the last round and the work for connected clients go first
		a.catchUp(longestRound)
		more = a.beginRound()
	}
}

// beginRound gives turns to those that wait, and reports whether any must wait longer.
func (a *admission) beginRound() (more bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.logins.refill(a.turns)
	a.upgrades.refill(a.logins.left) // so that a prompt login need not wait a second time
	a.running = a.logins.waiters.Len()+a.upgrades.waiters.Len() > 0
	return a.running
}
