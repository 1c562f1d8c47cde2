package workers

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
)

// askForDial makes an object's own request, and returns the status.
func askForDial(d *Dialer, name string, onlyListener bool) int {
	r := httptest.NewRequest(http.MethodPost, "/ws", nil)
	r.Header.Set("Authorization", newCredential("localhost", name).header(purposeWake, secret))
	r.Header.Set(onlyListenerHeader, strconv.FormatBool(onlyListener))
	w := httptest.NewRecorder()
	d.Handler(nil).ServeHTTP(w, r)
	return w.Code
}

func TestOnlyAMessageGivesARemovedObjectAPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, objects := dialListed(t, "chat-1")
		first := <-objects
		synctest.Wait()
		testbed.Check(t, d.Remove(t.Context(), "chat-1"))
		readToEnd(first)
		if status := askForDial(d, "chat-1", false); status != http.StatusGone {
			t.Error("its reconnect got", status)
		}
		time.Sleep(2 * removalTime)
		if expiring := d.redial(); len(expiring) > 0 {
			t.Error("the removal would be forgotten:", expiring)
		}
		if status := askForDial(d, "chat-1", true); status != http.StatusGone {
			t.Error("its alarm got", status)
		}

		askForDial(d, "chat-1", false) // it has something to send
		go readToEnd(<-objects)
		time.Sleep(2 * syncInterval)
		if listed := d.Listeners(); len(listed) > 0 {
			t.Error("it has taken its place again:", listed)
		}

		d.Wake("chat-1")
		time.Sleep(2 * syncInterval)
		if stored := d.listeners.list(); !slices.Equal(stored, []string{"chat-1"}) {
			t.Error("after a message, the list has", stored)
		}
	})
}
