package stomp

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

func TestNothingLeavesBeforeTheSync(t *testing.T) {
	withLogins(t, "", func(t *testing.T, s *secured) {
		log := &journaltest.Log{}
		s.Restore(log)
		sender, consumer := s.user("ann", "#"), s.user("bob", "#")
		consumer.do("SUBSCRIBE", "", "destination:/queue/q", "id:1")
		log.Pause()
		sender.write(strings.Repeat("SEND\ndestination:/queue/q\nreceipt:r\n\nx\x00", 3))
		if synctest.Wait(); s.Broker.Stats().Received != 3 {
			t.Error("the sends were not pipelined")
		}
		s.Broker.Local().Journal().Close()
		for _, c := range []*client{sender, consumer} {
			if got, _ := io.ReadAll(c.Conn); len(got) > 0 {
				t.Errorf("got %q for a message that was never stored", got)
			}
		}
	})
}

func TestConfirmedWorkSurvivesACrash(t *testing.T) {
	log := &journaltest.Log{}
	withLogins(t, "", func(t *testing.T, s *secured) {
		var warnings strings.Builder
		s.server.Logger = slog.New(slog.NewTextHandler(&warnings, nil))
		s.Restore(log)
		c, worker := s.user("ann", "#"), s.user("bob", "#")
		worker.do("SUBSCRIBE", "", "destination:/queue/q", "id:1", "ack:client-individual")
		c.do("SEND", "done", "destination:/queue/q", "persistent:true")
		worker.do("ACK", "", "id:"+worker.next("MESSAGE").Value("ack"))
		c.do("SEND", "held", "destination:/queue/q")
		worker.next("MESSAGE")
		if log = log.Crash(); warnings.Len() > 0 {
			t.Errorf("a durable node warned: %s", &warnings)
		}
	})
	withLogins(t, "", func(t *testing.T, s *secured) {
		s.Restore(log)
		log.Full.Store(true)
		c := s.user("ann", "#")
		c.write("SUBSCRIBE\ndestination:/queue/q\nid:1\n\n\x00")
		if f := c.next("MESSAGE"); string(f.Body) != "held" || f.Value("redelivered") != "true" {
			t.Errorf("got %v %q", f.Headers, f.Body)
		}
		c.write("SEND\ndestination:/queue/q\n\nx\x00")
		c.wantError("RESOURCE", "disk is full")
	})
}
