package stomp

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/hyroute/hyroute/internal/stompheader"
)

// Whatever consumers do, each message is handled, and those that are handled twice are marked.
func TestNothingIsLost(t *testing.T) {
	at := serve(t, &Server{}, "addressSettings: [{match: \"#\", maxDeliveryAttempts: -1}]")
	const messages, workers = 3000, 4
	sender := login(t, at, stompheader.V12)
	for n := range messages {
		if n%10 == 0 {
			sender.write("BEGIN\ntransaction:t\n\n\x00")
		}
		sender.write(fmt.Sprintf("SEND\ndestination:/queue/work\ntransaction:t\n\n%d %s\x00", n, strings.Repeat("x", n%5000)))
		if n%10 == 9 {
			sender.write("COMMIT\ntransaction:t\n\n\x00")
		}
	}
	var mu sync.Mutex
	acked, seen := map[string]int{}, map[string]bool{}
	var group sync.WaitGroup
	for w := range workers {
		group.Go(func() {
			r := rand.New(rand.NewPCG(uint64(w), 7))
			for {
				mu.Lock()
				done := len(acked) == messages
				mu.Unlock()
				if done {
					return
				}
				c := login(t, at, []stompheader.Version{stompheader.V11, stompheader.V12}[r.IntN(2)])
				mode := []string{"client", "client-individual"}[r.IntN(2)]
				c.write(fmt.Sprintf("SUBSCRIBE\nid:1\ndestination:/queue/work\nack:%s\nprefetch-count:%d\n\n\x00", mode, 1+r.IntN(200)))
				var last []string
				for range r.IntN(150) {
					mu.Lock()
					left := messages - len(acked)
					mu.Unlock()
					if left < 200 {
						break
					}
					m := c.next("MESSAGE")
					id := m.Value("message-id")
					body := strings.Fields(string(m.Body))[0]
					last = append(last, body)
					mu.Lock()
					if seen[body] && m.Value("redelivered") != "true" {
						t.Errorf("%s came again without a mark", body)
					}
					seen[body] = true
					mu.Unlock()
					header := "id:" + id
					if c.in.Version == stompheader.V11 {
						header = "subscription:1\nmessage-id:" + id
					}
					switch k := r.IntN(10); {
					case k == 0:
						c.write("NACK\n" + header + "\n\n\x00")
						last = nil
					case k < 4 && mode == "client":
					default:
						c.do("ACK", "", header)
						mu.Lock()
						for _, b := range last {
							acked[b]++
						}
						mu.Unlock()
						last = nil
					}
				}
				switch r.IntN(4) {
				case 0:
					c.do("DISCONNECT", "")
				case 1:
					c.do("UNSUBSCRIBE", "", "id:1")
				}
				c.Close()
				mu.Lock()
				left := messages - len(acked)
				mu.Unlock()
				if left < 200 {
					return
				}
			}
		})
	}
	group.Wait()
	c := login(t, at, stompheader.V12)
	c.write("SUBSCRIBE\nid:1\ndestination:/queue/work\n\n\x00")
	for len(acked) < messages {
		acked[strings.Fields(string(c.next("MESSAGE").Body))[0]]++
	}
	for b, n := range acked {
		if n != 1 {
			t.Errorf("%s was acknowledged %d times", b, n)
		}
	}
}
