package apitest

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/control"
)

// inEachLanguage runs a test with both drivers at once, since it mostly waits.
func (s *system) inEachLanguage(t *testing.T, test func(t *testing.T, driver, other *testbed.Driver)) {
	var running sync.WaitGroup
	for i, driver := range s.drivers {
		running.Go(func() {
			t.Run(driver.Language, func(t *testing.T) { test(t, driver, s.drivers[1-i]) })
		})
	}
	running.Wait()
}

// A receiver with nothing to send has only its heartbeat to find out by, and must do so inside the default deadline.
func TestIdleReceiverSurvivesADeadSocket(t *testing.T) {
	t.Parallel()
	s := startSystem(t)
	s.inEachLanguage(t, func(t *testing.T, driver, other *testbed.Driver) {
		path := testbed.StartRouter(t, s.node)
		receiver := driver.Connect(t, control.Options{URL: path.URL, Name: testbed.Unique("idle")}).Listen()
		sender := other.Connect(t, control.Options{URL: s.node})
		path.Forget()
		if outcome := sender.Call(control.Call{Kind: "send", To: receiver.Address}); outcome.Error != "" {
			t.Error(outcome.Error)
		}
	})
}

// A socket dies just after it has brought a message, while an upload is in flight. The sender then has only PINGs to
// send, and must not wait for the probe that follows 12 s of silence.
func TestUploaderNoticesADeadSocket(t *testing.T) {
	t.Parallel()
	s := startSystem(t)
	body := encode(control.Script{ID: "upload", Padding: strings.Repeat(".", 40_000)})
	s.inEachLanguage(t, func(t *testing.T, driver, _ *testbed.Driver) {
		path := testbed.StartRouter(t, s.node)
		uploader := driver.Connect(t, control.Options{URL: path.URL, Name: testbed.Unique("up")}).Listen()
		peer := driver.Connect(t, control.Options{URL: s.node, Name: testbed.Unique("peer")}).Listen()
		uploader.Call(control.Call{Kind: "send", To: peer.Address})

		path.Up.SetShape(testbed.Shape{Delay: time.Minute})
		before := path.Up.Bytes()
		upload := uploader.Post(control.Call{Kind: "send", To: peer.Address, Body: body, Deadline: 11_000})
		testbed.Eventually(t, "the upload's first flight", func() bool { return path.Up.Bytes() >= before+4096 })
		peer.Post(control.Call{Kind: "send", To: uploader.Address, Body: encode(control.Script{ID: "last"})})
		uploader.Await(control.Received, "last")
		path.Forget()
		path.Up.SetShape(testbed.Shape{})

		if outcome := uploader.Await(control.Settled, upload); outcome.Error != "" {
			t.Error(outcome.Error)
		}
	})
}
