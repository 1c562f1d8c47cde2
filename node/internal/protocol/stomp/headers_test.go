package stomp

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/stompheader"
)

func (c *client) receives(want string) *Frame {
	c.t.Helper()
	f := c.next("MESSAGE")
	if string(f.Body) != want {
		c.t.Errorf("got %q, want %q", f.Body, want)
	}
	return f
}

func TestUnsupportedHeaders(t *testing.T) {
	for command, headers := range map[string][]string{
		"SEND": {
			"AMQ_SCHEDULED_REPEAT:5", "AMQ_SCHEDULED_CRON:* * * * *", "_AMQ_DUPL_ID:a", "x-message-ttl:0",
			"x-dead-letter-exchange:",
		},
		"SUBSCRIBE": {
			"activemq.exclusive:true", "activemq.retroactive:true", "x-queue-name:a", "x-stream-offset:first",
			"x-queue-type:stream",
		},
	} {
		for _, header := range headers {
			key, _, _ := strings.Cut(header, ":")
			c := login(t, serve(t, &Server{}, ""), stompheader.V12)
			c.write(command + "\nid:1\ndestination:/queue/q\n" + header + "\n\n\x00")
			c.refused("UNSUPPORTED(" + key + ")")
			c = login(t, serve(t, &Server{}, "transports: {stomp: {ignoreHeaders: ["+key+"]}}"), stompheader.V12)
			c.do(command, "", "id:1", "destination:/queue/q", header)
		}
	}
	c := login(t, serve(t, &Server{}, ""), stompheader.V12)
	c.do("SEND", "", "destination:q", "priority:4", "priority:9", "x-delay:0", "JMSXGroupSeq:2", "x-request-id:1")
	c.do("SEND", "", "destination:q", "priority:high")
	c.write("SEND\ndestination:/queue/a,/queue/b\n\n\x00")
	c.refused("UNSUPPORTED(composite)")
}

// logLines is a log that a test can read while connections write to it.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func TestTuningHeadersCauseOneWarning(t *testing.T) {
	for target, headers := range map[string][]string{
		"SEND /queue/q": {
			"x-queue-type:quorum", "x-max-priority:255", "JMSXGroupSeq:-1", "expiration:0", "JMSPriority:high",
			"amq-msg-type:map", "auto-delete:true", "exclusive:true", "x-queue-name:a", "AMQ_SCHEDULED_PERIOD:5",
		},
		"SUBSCRIBE /queue/q": {
			"consumer-window-size:1048576", "consumer-window-size:1MB", "x-queue-type:quorum", "x-max-length:1",
			"x-expires:1", "auto-delete:true", "consumer-priority:high", "transformation:jms-map-json",
		},
		"SUBSCRIBE /topic/q": {"persistent:true", "persistent:yes", "auto-delete:false"},
	} {
		command, destination, _ := strings.Cut(target, " ")
		for _, header := range headers {
			key, _, _ := strings.Cut(header, ":")
			for config, want := range map[string]int{"": 1, "transports: {stomp: {ignoreHeaders: [" + key + "]}}": 0} {
				log := make(logLines, 8)
				at := serve(t, &Server{Logger: slog.New(slog.NewTextHandler(log, nil))}, config)
				reader, writer := login(t, at, stompheader.V12), login(t, at, stompheader.V12)
				extra := map[string]string{"SEND": "k:v", "SUBSCRIBE": "k:v", command: header}
				reader.do("SUBSCRIBE", "", "id:1", "destination:"+destination, "ack:client", extra["SUBSCRIBE"])
				reader.do("SUBSCRIBE", "", "id:2", "destination:"+destination+"2", extra["SUBSCRIBE"])
				for _, body := range []string{"first", "second"} {
					writer.do("SEND", body, "destination:"+destination, extra["SEND"])
					reader.receives(body)
				}
				if len(log) != want || want > 0 && !strings.Contains(<-log, "header="+key) {
					t.Errorf("%s with %s and %q: want %d warnings that name the header", target, header, config, want)
				}
			}
		}
	}
}

func TestBrowserLeavesMessages(t *testing.T) {
	c := login(t, serve(t, &Server{}, ""), stompheader.V12)
	c.do("SEND", "a", "destination:q")
	c.do("SEND", "b", "destination:q")
	for _, mode := range []string{"auto", "client"} {
		c.do("SUBSCRIBE", "", "destination:q", "id:1", "browser:TRUE", "ack:"+mode)
		c.receives("a")
		c.do("ACK", "", "id:"+c.receives("b").Value("message-id"))
		if f := c.receives(""); f.Value("browser") != "end" {
			t.Errorf("no end marker: %v", f.Headers)
		}
		c.do("UNSUBSCRIBE", "", "id:1")
	}
	c.do("SUBSCRIBE", "", "destination:q", "id:1")
	c.receives("a")
	c.receives("b")
	c.write("SUBSCRIBE\ndestination:q\nid:2\nbrowser:maybe\n\n\x00")
	c.refused("MALFORMED")
}

func TestNoLocalWithTailWildcard(t *testing.T) {
	at := serve(t, &Server{}, "")
	c := login(t, at, stompheader.V12)
	c.do("SUBSCRIBE", "", "destination:/topic/news.>", "id:1", "activemq.noLocal:true")
	c.do("SEND", "own", "destination:/topic/news.a")
	login(t, at, stompheader.V12).do("SEND", "other", "destination:/topic/news.a.b")
	c.receives("other")
}

func TestNackWithoutRequeue(t *testing.T) {
	c := login(t, serve(t, &Server{}, ""), stompheader.V12)
	c.do("SEND", "old", "destination:queue:///q?last-value=true", "_AMQ_LVQ_NAME:k")
	c.do("SEND", "new", "destination:q", "_AMQ_LVQ_NAME:k")
	c.do("SUBSCRIBE", "", "destination:q", "id:1", "ack:client")
	c.do("NACK", "", "id:"+c.receives("new").Value("ack"), "requeue:false")
	c.do("SUBSCRIBE", "", "destination:/queue/dead-letters", "id:2")
	if f := c.receives("new"); f.Value("subscription") != "2" {
		t.Errorf("it was requeued: %v", f.Headers)
	}
}

func TestBareNameAfterItsTopicIsAbandoned(t *testing.T) {
	c := login(t, serve(t, &Server{}, ""), stompheader.V12)
	c.do("SUBSCRIBE", "", "destination:/topic/jobs", "id:1")
	c.do("SEND", "published", "destination:jobs")
	c.receives("published")
	c.do("BEGIN", "", "transaction:t")
	c.do("SEND", "second", "destination:jobs", "transaction:t")
	c.do("SEND", "third", "destination:jobs", "transaction:t")
	c.do("UNSUBSCRIBE", "", "id:1")
	c.do("SEND", "first", "destination:jobs")
	c.do("COMMIT", "", "transaction:t")
	c.do("SUBSCRIBE", "", "destination:jobs", "id:1")
	for _, want := range []string{"first", "second", "third"} {
		c.receives(want)
	}
}
