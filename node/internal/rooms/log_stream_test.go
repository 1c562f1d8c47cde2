package rooms_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/server"
)

// A routedLog is a member that takes only stored entries, behind a link of its own.
type routedLog struct {
	*host.RoomLog
	room   *host.Room
	router *testbed.Router
}

func openRouted(t *testing.T, n *bubble.Node, link testbed.Shape) routedLog {
	return joinRouted(t, n, link, host.JoinOptions{})
}

func joinRouted(t *testing.T, n *bubble.Node, link testbed.Shape, o host.JoinOptions) routedLog {
	router := n.StartRouter()
	router.Up.SetShape(link)
	router.Down.SetShape(link)
	room := must(n.ConnectThrough(router, host.Options{}).Join(t.Context(), roomName, o))
	return routedLog{must(room.OpenLog(t.Context(), host.RoomLogOptions{})), room, router}
}

// follow passes on the log's entries until ctx ends. The reader waits while nobody takes them.
func (l routedLog) follow(ctx context.Context) <-chan *host.RoomLogItem {
	entries := make(chan *host.RoomLogItem)
	go func() {
		for item, err := range l.Read(ctx, host.RoomLogReadOptions{}) {
			if must(item, err).Type != host.LogEntry {
				continue
			}
			select {
			case entries <- item:
			case <-ctx.Done():
			}
		}
	}()
	return entries
}

func (l routedLog) traffic(during time.Duration) int64 {
	before := l.router.Up.Bytes() + l.router.Down.Bytes()
	time.Sleep(during)
	return l.router.Up.Bytes() + l.router.Down.Bytes() - before
}

func withBubbleNode(t *testing.T, test func(t *testing.T, n *bubble.Node)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // lets the last timers run
		test(t, bubble.Start(t, server.Config{}))
	})
}

func TestIdleFollowersAddNoTraffic(t *testing.T) {
	without, with := idleTraffic(t, 0), idleTraffic(t, 8)
	t.Logf("ten idle minutes take %d bytes with followers, and %d without", with, without)
	for i := range with {
		// Runs differ by a few hundred bytes, also without followers. One poll of each would take over 3,000.
		if with[i] > without[i]+1500 {
			t.Error("the followers cause traffic")
		}
	}
}

// idleTraffic returns the bytes of ten idle minutes of a member with so many followers, on two sockets in turn.
func idleTraffic(t *testing.T, count int) (bytes [2]int64) {
	withBubbleNode(t, func(t *testing.T, n *bubble.Node) {
		log := openRouted(t, n, testbed.Shape{})
		var followers []<-chan *host.RoomLogItem
		for range count {
			followers = append(followers, log.follow(t.Context()))
		}
		for i := range bytes {
			time.Sleep(time.Minute)
			bytes[i] = log.traffic(10 * time.Minute)
			check(t, log.Append(t.Context(), "still there"))
			for _, entries := range followers {
				<-entries
			}
			log.router.Cut()
		}
	})
	return bytes
}

func TestTheNodeForgetsAFollowerThatHasGone(t *testing.T) {
	for name, end := range map[string]func(routedLog, context.CancelFunc){
		"stops":  func(_ routedLog, cancel context.CancelFunc) { cancel() },
		"leaves": func(l routedLog, _ context.CancelFunc) { l.room.Leave(context.Background()) },
		"is cut off": func(l routedLog, _ context.CancelFunc) {
			l.router.PointAt("ws://127.0.0.1:1/ws")
			l.router.Cut()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withBubbleNode(t, func(t *testing.T, n *bubble.Node) {
				held := func() int64 {
					time.Sleep(time.Minute)
					memory := n.Services().Budget
					return memory.UsedBy(budget.Buffers) + memory.UsedBy(budget.Clients)
				}
				log := openRouted(t, n, testbed.Shape{Delay: 10 * time.Millisecond})
				before := held()
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				log.follow(ctx)
				during := held()
				end(log, cancel)
				if after := held(); during <= before || after > before {
					t.Errorf("the node held %d bytes before the follower, %d with it, and %d after", before, during, after)
				}
			})
		})
	}
}

func TestAFollowerWithUnreportedPagesIsForgottenWithItsSocket(t *testing.T) {
	withBubbleNode(t, func(t *testing.T, n *bubble.Node) {
		writer := openRouted(t, n, testbed.Shape{})
		log := openRouted(t, n, testbed.Shape{})
		time.Sleep(time.Second)
		before := n.Services().Budget.UsedBy(budget.Clients)
		log.follow(t.Context())
		time.Sleep(2 * time.Second)
		check(t, writer.Append(t.Context(), "entry"))
		time.Sleep(100 * time.Millisecond)
		log.router.PointAt("ws://127.0.0.1:1/ws")
		log.router.Cut()
		time.Sleep(time.Second)
		if after := n.Services().Budget.UsedBy(budget.Clients); after > before {
			t.Errorf("the node held %d bytes before the follower, and %d after", before, after)
		}
	})
}

func TestStreamedEntriesTakeOnlyTheLinksDelay(t *testing.T) {
	tier.Integration(t)
	const near, far = 30 * time.Millisecond, 300 * time.Millisecond
	for _, c := range []struct{ writer, reader time.Duration }{{near, 0}, {0, near}, {far, 0}, {0, far}} {
		t.Run(fmt.Sprint(c.writer, c.reader), func(t *testing.T) {
			withBubbleNode(t, func(t *testing.T, n *bubble.Node) {
				const count = 300
				writer := openRouted(t, n, testbed.Shape{Delay: c.writer})
				entries := openRouted(t, n, testbed.Shape{Delay: c.reader}).follow(t.Context())
				time.Sleep(5 * time.Second)
				var appends sync.WaitGroup
				defer appends.Wait()
				for i := range count {
					appends.Go(func() {
						time.Sleep(time.Duration(i) * 20 * time.Millisecond)
						must(writer.AppendEntry(t.Context(), time.Now().UnixMilli()))
					})
				}
				var delays []time.Duration
				for range count {
					var sent int64
					check(t, (<-entries).Decode(&sent))
					delays = append(delays, time.Since(time.UnixMilli(sent))-c.writer-c.reader)
				}
				slices.Sort(delays)
				t.Logf("beyond the link: median %v, 90%% %v, most %v", delays[count/2], delays[count*9/10], delays[count-1])
				if delays[count*4/5] > 30*time.Millisecond {
					t.Error("a fifth of the entries is over 30 ms late")
				}
			})
		})
	}
}

func appendRandom(t *testing.T, log routedLog, count, size int) (values [][]byte) {
	for range count {
		value := make([]byte, size)
		rand.Read(value)
		check(t, log.Append(t.Context(), value))
		values = append(values, value)
	}
	return values
}

func expectValues(t *testing.T, entries <-chan *host.RoomLogItem, values [][]byte) {
	t.Helper()
	for i, value := range values {
		if !slices.Equal((<-entries).Bytes(), value) {
			t.Fatalf("entry %d differs", i)
		}
	}
}

func TestASlowApplicationStopsThePushes(t *testing.T) {
	tier.Integration(t)
	withBubbleNode(t, func(t *testing.T, n *bubble.Node) {
		values := appendRandom(t, openRouted(t, n, testbed.Shape{}), 80, 256<<10)
		reader := openRouted(t, n, testbed.Shape{Rate: 10 << 20, Delay: time.Millisecond})
		entries := reader.follow(t.Context())
		if bytes := reader.traffic(time.Minute); bytes < 8<<20 || bytes > 14<<20 {
			t.Errorf("%d bytes of 20 MiB came for a reader that takes nothing", bytes)
		}
		expectValues(t, entries, values)
	})
}

func TestPagesInFlightOutlastASocket(t *testing.T) {
	tier.Integration(t)
	withBubbleNode(t, func(t *testing.T, n *bubble.Node) {
		values := appendRandom(t, openRouted(t, n, testbed.Shape{}), 16, 256<<10)
		reader := openRouted(t, n, testbed.Shape{Rate: 100 << 10, Delay: 20 * time.Millisecond})
		time.AfterFunc(18*time.Second, reader.router.Cut)
		time.AfterFunc(29*time.Second, reader.router.Cut)
		expectValues(t, reader.follow(t.Context()), values)
		if bytes := reader.router.Down.Bytes(); bytes > 4500<<10 {
			t.Errorf("a log of 4 MiB took %d bytes", bytes)
		}
	})
}

// The pacing of sessions and sockets decides how near both come to a bare socket.
func TestCatchingUpIsAsFastAsOneMessage(t *testing.T) {
	tier.Integration(t)
	const rate = 10_000_000 / 8
	for _, size := range []int{500_000, 4_000_000} {
		for _, delay := range []time.Duration{30 * time.Millisecond, 300 * time.Millisecond} {
			withBubbleNode(t, func(t *testing.T, n *bubble.Node) {
				link := testbed.Shape{Rate: rate, Delay: delay}
				values := appendRandom(t, openRouted(t, n, testbed.Shape{}), 50, size/50)
				reader := openRouted(t, n, link)
				began := time.Now()
				expectValues(t, reader.follow(t.Context()), values)
				read := time.Since(began)
				message := timeReply(t, n, link, slices.Concat(values...))
				t.Logf("%d bytes, %v: log %v, one message %v, link %v", size, link, read, message, 2*delay+link.Duration(size))
				limit := message * 5 / 4
				if size > 1_000_000 {
					limit += 2 * delay // a transfer of seconds meets the pacer's drains, each of which idles a round trip
				}
				if read > limit {
					t.Errorf("the log took over %v", limit)
				}
			})
		}
	}
}

// timeReply returns how long a client on an open socket waits for a reply with this value.
func timeReply(t *testing.T, n *bubble.Node, link testbed.Shape, value []byte) time.Duration {
	source := n.Connect(host.Options{Name: "source"})
	source.Listen(func(m *host.Message) { m.Reply(map[string][]byte{"all": value, "none": {0}}[m.Text()]) })
	router := n.StartRouter()
	router.Up.SetShape(link)
	router.Down.SetShape(link)
	client := n.ConnectThrough(router, host.Options{})
	must(client.Ask(t.Context(), host.Draft{To: source.Address(), Value: "none"}))
	began := time.Now()
	must(client.Ask(t.Context(), host.Draft{To: source.Address(), Value: "all"}))
	return time.Since(began)
}
