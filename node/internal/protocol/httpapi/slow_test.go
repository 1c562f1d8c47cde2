package httpapi

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
)

// endlessBody has no lock, which would hide a race in its readers from the detector.
type endlessBody struct{}

func (endlessBody) Read(p []byte) (int, error) { return len(p), nil }

// If the queue owner answers early, the handler drains a body that the forwarding transport is still reading.
func TestABodyMayBeDrainedWhileItIsForwarded(t *testing.T) {
	request, end := slideBodyTimeout(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", endlessBody{}))
	read := func() {
		n, err := request.Body.Read(make([]byte, 100))
		if n != 100 || err != nil {
			t.Errorf("read %d bytes, want 100: %v", n, err)
		}
	}
	var forwarding sync.WaitGroup
	forwarding.Go(read)
	end()
	read()
	forwarding.Wait()
}
