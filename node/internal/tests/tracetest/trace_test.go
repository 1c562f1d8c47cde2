// Package tracetest checks what a node and a client tell of refusals, removals and backlogs.
package tracetest

import (
	"fmt"
	"log/slog"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

const secret = "a-secret-that-only-these-tests-use"

var allRights = destinations.Right{Pattern: "#", Send: true, Consume: true, CreateAddress: true}

func must[T any](value T, err error) T { return testclient.Must(value, err) }

func token(user string, rights ...destinations.Right) string {
	return must(auth.Token{User: user, Expires: time.Now().Add(time.Hour), Rights: rights}.Sign([]byte(secret)))
}

// A site is a node and its log.
type site struct {
	*bubble.Node
	t   *testing.T
	mu  sync.Mutex
	log strings.Builder
}

func play(t *testing.T, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		const loopback = "127.0.0.1:0"
		s := &site{t: t}
		logins := destinations.Auth{JWT: &destinations.JWT{Secret: secret}, Anonymous: new(true)}
		s.Node = bubble.Start(t, server.Config{
			Settings: &destinations.Config{Auth: logins}, STOMP: loopback, MQTT: loopback, AMQP: loopback, API: true,
			Logger: slog.New(slog.NewTextHandler(s, &slog.HandlerOptions{Level: slog.LevelWarn})),
		})
		test(s)
	})
}

func (s *site) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(line)
}

// expect counts the matches in the log and the metrics.
func (s *site) expect(want int, pattern string) {
	s.t.Helper()
	synctest.Wait()
	metrics := httptest.NewRecorder()
	s.MetricsHandler().ServeHTTP(metrics, httptest.NewRequest("GET", "/metrics", nil))
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := len(regexp.MustCompile(pattern).FindAllString(s.log.String()+metrics.Body.String(), -1)); got != want {
		s.t.Errorf("%d matches of %s, want %d; the log:\n%s", got, pattern, want, &s.log)
	}
}

func (s *site) get(token, path string) string {
	request := httptest.NewRequest("GET", "/api/v1/"+path, nil)
	request.Header.Set("Authorization", "Bearer "+token)
	response := httptest.NewRecorder()
	s.ServeHTTP(response, request)
	return response.Body.String()
}

func TestEachRefusalNamesTheUserTheNameAndThePermission(t *testing.T) {
	play(t, func(s *site) {
		ctx := s.t.Context()
		for _, protocol := range []string{testclient.STOMP, testclient.MQTT, testclient.AMQP} {
			c := testclient.Connect(protocol, testclient.Login{Node: s, Token: token(protocol), Dial: s.Network.Dial})
			c.Subscribe(testclient.Source{From: "topic:///pay"})
			c.Drop()
			s.expect(1, "user="+protocol+" name=topic:///pay permission=consume")
		}
		ann := s.Connect(host.Options{Token: token("ann", destinations.Right{Pattern: "#", Send: true})})
		ann.Queue("pay").Send(ctx, 1)
		ann.Join(ctx, "pay", host.JoinOptions{})
		must(ann.Register("boss", nil)).Ready(ctx)
		s.expect(1, "user=ann name=queue:///pay permission=createAddress")
		s.expect(1, `user=ann name=topic:///rooms.pay permission=consume needs="send and consume, or observe"`)
		s.expect(1, "user=ann name=hyperty://localhost/boss permission=register")
		anonymous := s.Connect(host.Options{})
		anonymous.Queue("pay").Send(ctx, 1)
		anonymous.Join(ctx, "pay", host.JoinOptions{})
		s.expect(2, `user="" name=\S+pay permission=login`)
		s.expect(1, `permission_refusals_total{permission="consume"} 4\n`)
	})
}

func TestAListingIsNoRefusalAndRetriesHideNobody(t *testing.T) {
	play(t, func(s *site) {
		owner := s.Connect(host.Options{Token: token("owner", allRights)})
		must(owner.Join(s.t.Context(), "pay", host.JoinOptions{}))
		must(0, owner.Queue("pay").Send(s.t.Context(), 1))
		for _, path := range []string{"rooms", "logs", "queues", "users"} {
			s.get(token("noisy"), path)
		}
		s.expect(0, "permission refused")
		for range 200 {
			s.get(token("noisy"), "logs/pay")
		}
		s.get(token("quiet"), "logs/pay")
		s.expect(5, "user=noisy")
		s.expect(1, "user=quiet .* suppressed=195")
	})
}

func TestLostAndSlowClientsLeaveALine(t *testing.T) {
	play(t, func(s *site) {
		ctx := s.t.Context()
		gone, router := s.ConnectRouted(host.Options{Token: token("gone", allRights)})
		sender := s.Connect(host.Options{Token: token("sender", allRights)})
		must(gone.Join(ctx, "lobby", host.JoinOptions{}))
		room := must(sender.Join(ctx, "lobby", host.JoinOptions{}))
		for user, beats := range map[string]int{"silent": 1000, "deaf": 0} {
			conn := must(s.Network.Dial(ctx, "tcp", s.Addr(server.STOMP).String()))
			defer conn.Close()
			const frames = "CONNECT\naccept-version:1.2\npasscode:%s\nheart-beat:%d,0\n\n\x00" +
				"SUBSCRIBE\nid:1\ndestination:/topic/%s\n\n\x00"
			fmt.Fprintf(conn, frames, token(user, allRights), beats, user)
		}
		synctest.Wait()
		router.PointAt("ws://127.0.0.1:1/ws")
		router.Forget()
		for range 8 {
			must(0, sender.Topic("deaf").Publish(ctx, make([]byte, 1<<20)))
			must(0, room.Broadcast(ctx, make([]byte, 100_000)))
		}
		time.Sleep(time.Second)
		listed := s.get(token("admin", destinations.Right{Pattern: "$users.*", Manage: true}), "connections?user=gone")
		if !regexp.MustCompile(`"waitingBytes":\d{6}`).MatchString(listed) {
			s.t.Errorf("the room's backlog is missing in %s", listed)
		}
		time.Sleep(2 * time.Minute)
		sender.Close()
		s.expect(1, `client removed.* user=gone reason=lost`)
		s.expect(1, `member removed.* user=gone room=lobby reason=lost`)
		s.expect(1, `client removed.* user=silent reason=lost`)
		s.expect(1, `client removed.* user=deaf reason=slow`)
		s.expect(0, `user=sender`)
		s.expect(1, `clients_removed_total{reason="lost"} 2\n`)
	})
}

func TestStatsCountWhatWaitsForEachKindOfHandler(t *testing.T) {
	play(t, func(s *site) {
		ctx := s.t.Context()
		stuck := func(*host.Delivered) error {
			<-ctx.Done()
			return nil
		}
		sender := s.Connect(host.Options{Token: token("sender", allRights)})
		me := s.Connect(host.Options{Token: token("me", allRights)})
		room := must(sender.Join(ctx, "behind", host.JoinOptions{}))
		must(me.Join(ctx, "behind", host.JoinOptions{}))
		must(me.Join(ctx, "alone", host.JoinOptions{DirectLimit: new(2)}))
		must(me.Topic("news").Subscribe(ctx, stuck))
		must(me.Queue("jobs").Consume(ctx, stuck, host.ConsumeOptions{Concurrency: 2}))
		for i := range 5 {
			must(0, room.Broadcast(ctx, i))
			must(0, sender.Topic("news").Publish(ctx, i))
			must(0, sender.Queue("jobs").Send(ctx, i))
			sender.Post(host.Draft{To: me.Address(), Value: i})
		}
		time.Sleep(time.Second)
		stats := must(me.Stats(ctx))
		want := []host.RoomStats{
			{Name: "alone", Members: 1, Direct: true}, {Name: "behind", Members: 2, Reason: "no-webrtc", Waiting: 5},
		}
		if !slices.Equal(stats.Rooms, want) || stats.Waiting != 5+4+3+5 {
			s.t.Errorf("got %+v, and %d in all", stats.Rooms, stats.Waiting)
		}
	})
}
