package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

// read decodes the answer of a route.
func read[T any](s site, path string) (answer T) {
	s.t.Helper()
	must(0, json.Unmarshal([]byte(s.call("GET "+path, "").is(200).body), &answer))
	return answer
}

type queueFigures struct {
	At                        string
	Waiting, Ready, Delayed   int
	OldestMs                  int
	InPerSecond, OutPerSecond float64
	Growing                   bool
}

func TestTheFiguresOfAGrowingQueue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{})
		s.call("POST queues/a-quiet-one", "x").is(200)
		s.call("POST queues/jobs?delay=3600000", "later").is(200)
		time.Sleep(time.Minute + time.Millisecond)
		for range 200 {
			s.call("POST queues/jobs", "x").is(200)
			time.Sleep(100 * time.Millisecond)
		}
		equal(t, read[queueFigures](s, "queues/jobs"), queueFigures{"queue:///jobs", 201, 200, 1, 20_000, 10, 0, true})
		equal(t, read[struct{ Queues []queueFigures }](s, "queues?sort=growing").Queues[0].At, "queue:///jobs")

		time.Sleep(15 * time.Second)
		equal(t, read[queueFigures](s, "queues/jobs"), queueFigures{"queue:///jobs", 201, 200, 1, 35_000, 0, 0, false})
		equal(t, read[struct{ Queues []queueFigures }](s, "queues?sort=growing").Queues[0].At, "queue:///a-quiet-one")
	})
}

func TestTheAgeOfMessagesOnDiskSurvivesARestart(t *testing.T) {
	t.Parallel()
	config := server.Config{DataDir: t.TempDir(), Settings: withLogins()}
	config.Settings.Limits.Memory = 64 << 20
	s := start(t, config)
	for range 40 {
		s.call("POST queues/big", strings.Repeat("x", 100_000)).is(200)
	}
	type sizes struct{ Bytes, MemoryBytes, OldestMs int }
	before := read[sizes](s, "queues/big")
	s.Close()
	s = start(t, config)
	after := read[sizes](s, "queues/big")
	if after.Bytes != before.Bytes || after.Bytes < 4e6 || after.MemoryBytes > 2e6 || after.OldestMs <= before.OldestMs {
		t.Errorf("%+v became %+v", before, after)
	}
	s.call("GET queues/big", "").is(200, `"inPerSecond":0,`)
}

type letters struct {
	Messages []struct{ Text, User string }
	Next     string
}

// waitingIn reads all pages of a queue's waiting messages.
func waitingIn(s site, name string, limit int) (texts []string) {
	s.t.Helper()
	for after := ""; ; {
		page := read[letters](s, fmt.Sprintf("queue-messages/%s?limit=%d%s", url.PathEscape(name), limit, after))
		for _, m := range page.Messages {
			texts = append(texts, m.Text)
		}
		if page.Next == "" {
			return texts
		}
		after = "&after=" + page.Next
	}
}

func TestWaitingMessagesAreListedAndStay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{})
		s.call("GET queue-messages/jobs", "").is(404)
		for i, options := range []string{"delay=7200000", "", "priority=9", "delay=3600000", "", "delay=9000000"} {
			s.call("POST queues/jobs?"+options, fmt.Sprint(i), "Content-Type", "text/plain").is(200)
		}
		for limit := 1; limit <= 7; limit++ {
			equal(t, fmt.Sprint(waitingIn(s, "jobs", limit)), "[2 1 4 3 0 5]")
		}
		s.call("GET queue-messages/jobs", "").is(200, `"due":"2000-01-01T01:00:0`)
		s.call("GET queues/jobs", "").is(200, `"waiting":6`)
		s.call("GET queue-messages/jobs?after=AA", "").is(400)
	})
}

func TestASubscriptionShowsOnlyTheTopicsThatOneMayBrowse(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{Settings: withLogins(), MQTT: "127.0.0.1:0"})
	c := testclient.Connect(testclient.MQTT, testclient.Login{
		Node: s, ID: "both", Token: token("worker", allRights), Durable: true,
	})
	topics := []string{"open", "closed"}
	for _, topic := range topics {
		must(0, c.Subscribe(testclient.Source{From: "topic:///" + topic}))
	}
	c.Drop()
	id := read[struct{ Queues []struct{ ID string } }](s, "queues?match=open").Queues[1].ID
	eventually(t, "it is offline", func() bool {
		return read[struct{ Consumers int }](s, "queues/"+url.PathEscape(id)).Consumers == 0
	})
	for _, topic := range topics {
		s.call("POST topics/"+topic, topic, "Content-Type", "text/plain").is(200)
	}
	equal(t, fmt.Sprint(waitingIn(s, id, 1)), "[open closed]")
	s.token = token("viewer", destinations.Right{Pattern: "open", Browse: true})
	equal(t, fmt.Sprint(waitingIn(s, id, 1)), "[open]")
	s.call("GET queue-messages/"+url.PathEscape(id), "").is(200, `"from":"topic:///open"`)
}

func TestAQueueNamesItsConsumersAndDeadLetters(t *testing.T) {
	t.Parallel()
	const loopback = "127.0.0.1:0"
	settings := withLogins()
	settings.Settings = []destinations.Setting{{Match: "#", MaxDeliveryAttempts: 1, DeadLetter: "queue:///failed"}}
	s := start(t, server.Config{Settings: settings, STOMP: loopback, MQTT: loopback, AMQP: loopback})
	for _, protocol := range testclient.Protocols {
		route, from := "queues/"+protocol, "queue:///"+protocol
		if protocol == testclient.MQTT {
			route, from = "topics/"+protocol, "topic:///"+protocol
		}
		login := testclient.Login{
			Node: s, ID: "id-" + protocol, Token: token("worker", allRights), Manual: true,
			Durable: protocol == testclient.MQTT,
		}
		login.Receive = func(d *testclient.Delivery) {
			if d.Body != "held" {
				d.Settle(map[bool]testclient.Outcome{true: testclient.Reject, false: testclient.Return}[login.Durable], "")
			}
		}
		c := testclient.Connect(protocol, login)
		defer c.Drop()
		must(0, c.Subscribe(testclient.Source{From: from}))
		name := protocol
		if login.Durable {
			name = url.PathEscape(read[struct{ Queues []struct{ ID string } }](s, "queues?match=mqtt").Queues[1].ID)
		}
		forged := "?header=original-queue:" + protocol + "&header=original-address:" + from
		s.call("POST queues/failed"+forged, "forged").is(200)
		for _, body := range []string{"1", "2", "3", "held"} {
			s.call("POST "+route, body, "Content-Type", "text/plain").is(200)
		}
		eventually(t, protocol+" has failed", func() bool {
			got := read[struct{ Failed, Held int }](s, "queues/"+name)
			return got.Failed == 3 && got.Held == 1
		})
		s.admin().call("GET queues/"+name, "").is(200, `"user":"worker"`, `"protocol":"`+protocol, `"held":1,"heldBytes"`)
		s.call("GET queues/"+name, "").is(200, `"deadLetterQueue":"queue:///failed","holders":[{"held":1,`)

		first := read[letters](s, "dead-letters/"+name+"?limit=2")
		equal(t, fmt.Sprint(first.Messages), "[{1 backend} {2 backend}]")
		equal(t, fmt.Sprint(read[letters](s, "dead-letters/"+name+"?limit=1&after="+first.Next)), "{[{3 backend}] }")
	}
	equal(t, len(read[letters](s, "dead-letters/failed").Messages), 16)
	s.call("GET queues?contains=FAIL", "").is(200, `"deadLetters":true`, `"total":1`)
	s.call("GET queues?sort=growing&limit=1", "").is(200, "queue:///failed")
	s.call("GET dead-letters/stomp?after=AA", "").is(400)
	for _, name := range []string{"a.*", "topic:///mqtt", "temp-queue:///a", "queue:%2F%2F"} {
		s.call("GET queues/"+name, "").is(400)
	}
	s.call("GET queues/subscription:///none", "").is(404)
}

func TestTheLargestComeFirst(t *testing.T) {
	t.Parallel()
	settings := withLogins()
	settings.Limits.PerUser.Storage = 1 << 20
	s := start(t, server.Config{Settings: settings})
	for name, size := range map[string]int{"ann": 10_000, "bob": 30_000, "eve": 20_000} {
		s.with(token(name, allRights)).call("POST queues/"+name, strings.Repeat("x", size)).is(200)
		s.with(token(name, allRights)).call("POST logs/"+name, strings.Repeat("x", size)).is(200)
	}
	for _, listing := range []string{"usage?", "queues?sort=bytes&", "logs?sort=bytes&"} {
		route, _, _ := strings.Cut(listing, "?")
		var got []string
		for after := ""; len(got) == 0 || after != ""; {
			page := read[map[string]any](s.admin(), listing+"limit=1&after="+url.QueryEscape(after))
			got = append(got, fmt.Sprintf("%.0f", page[route].([]any)[0].(map[string]any)["bytes"].(float64)/10_000))
			after, _ = page["next"].(string)
		}
		equal(t, fmt.Sprint(got), map[bool]string{true: "[6 4 2]", false: "[3 2 1]"}[route == "usage"])
		s.admin().call("GET "+route+"?contains=EV", "").is(200, "eve")
		s.admin().call("GET "+route+"?sort=size", "").is(400, "name, bytes")
	}
	s.admin().call("GET usage?user=ann", "").is(200, `"total":1`, `"quotaBytes":1048576`)
}

// A proxy such as nginx decodes %2F.
func TestANameCanHaveSlashesInTheMiddleOfAPath(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{Settings: withLogins()})
		must(s.connect(host.Options{}).Join(s.context(), "docs/plan", host.JoinOptions{}))
		s.call("GET rooms/docs/plan/members", "").is(200, `"user":"reader"`)
		s.call("POST rooms/docs/plan/broadcast", "x").is(200, `"recipients":1`)
		s.call("GET rooms/docs/plan/members/members", "").is(200, `"members":[]`)
		s.admin().call("POST users/a/b/send", "x").is(200, `"connections":0`)
		id := read[struct{ Members []struct{ ID string } }](s, "rooms/docs%2Fplan/members").Members[0].ID
		s.call("DELETE rooms/docs/plan/members/"+id, "").is(200, `"removed":1`)
	})
}

func TestDeadLettersThatGoToATopicAreNotListedAsNone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		settings := withLogins()
		settings.Settings = []destinations.Setting{{Match: "jobs", DeadLetter: "topic:///failed"}}
		s := startInBubble(t, server.Config{Settings: settings})
		s.call("POST queues/jobs", "x").is(200)
		s.call("GET dead-letters/jobs", "").is(400, "go to topic:///failed")
	})
}
