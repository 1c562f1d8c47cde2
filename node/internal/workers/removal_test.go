package workers

import (
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/destinations"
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

func TestOnlyAWakeGivesARemovedObjectAPlace(t *testing.T) {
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

func TestARemovalIsForgottenAfterAWeek(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := New("localhost", slog.New(slog.DiscardHandler))
		d.workers = destinations.Workers{{Names: []string{"*"}}}
		p := newPool(d.workers[0], "localhost", onlyNode{}, d.listeners, d.logger)
		defer p.close()
		d.pools = map[*destinations.Worker]*pool{&d.workers[0]: p}
		testbed.Check(t, d.Remove(t.Context(), "chat-1"))
		var unserved unservedNames
		for day := range 9 {
			unserved.expire(d.redial(), d.listeners)
			if removed := d.listeners.isRemoved("chat-1"); removed != (day <= 7) {
				t.Errorf("day %d: removed is %t", day, removed)
			}
			time.Sleep(24 * time.Hour)
		}
	})
}

func TestRemovalsHaveAFileOfTheirOwn(t *testing.T) {
	folder := t.TempDir()
	entries := map[string]bool{"chat-1": true, "/chat-2": true, "/chat-3": true}
	testbed.Check(t, NewFileStore(folder).Change(t.Context(), entries))
	testbed.Check(t, NewFileStore(folder).Change(t.Context(), map[string]bool{"/chat-3": false}))
	delete(entries, "/chat-3")
	if loaded, err := NewFileStore(folder).Load(t.Context()); err != nil || !maps.Equal(loaded, entries) {
		t.Errorf("got %v and %v", loaded, err)
	}
	if text, err := os.ReadFile(filepath.Join(folder, "hyroute.objects")); string(text) != "chat-1\n" {
		t.Errorf("got %q and %v", text, err)
	}
}
