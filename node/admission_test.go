package node

import (
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestLoginsWaitForAPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newAcceptQueue()
		places := int64(len(q.places))
		request := httptest.NewRequest("GET", "/ws", nil)
		var entered atomic.Int64
		arrive := func(count int64, login time.Duration) {
			entered.Store(0)
			for range count {
				go func() {
					leave := q.enter(request)
					entered.Add(1)
					time.Sleep(login)
					leave()
					leave()
				}()
			}
		}

		arrive(30*places, time.Minute)
		time.Sleep(6 * loginPatience)
		if got := entered.Load(); got != 30*places {
			t.Errorf("silent sockets keep others out: %d of %d entered", got, 30*places)
		}
		time.Sleep(2 * time.Minute)

		arrive(10*places, 100*time.Millisecond)
		time.Sleep(250 * time.Millisecond)
		if got := entered.Load(); got != 3*places {
			t.Errorf("%d sockets entered in three turns of %d", got, places)
		}
		time.Sleep(time.Minute)
	})
}
