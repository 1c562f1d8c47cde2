package webhook

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/broker"
)

func TestStuckGroupHoldsUpNoOther(t *testing.T) {
	tier.Integration(t)
	for _, c := range []struct {
		name        string
		like        broker.Message
		count, size int
		concurrency int
		hangs       bool
	}{
		{"many messages", broker.Message{Group: "g"}, 1200, 1, 16, false},
		{"one request at a time", broker.Message{Group: "g"}, 1200, 1, 1, false},
		{"large messages", broker.Message{Group: "g"}, 4, 8 << 20, 16, false},
		{"a last value", broker.Message{LastValue: "v"}, 1200, 1, 16, false},
		{"a request that hangs", broker.Message{Group: "g"}, 1200, 1, 2, true},
		{"a large request that hangs", broker.Message{Group: "g"}, 1, 8 << 20, 2, true},
	} {
		answer := func(_ http.ResponseWriter, r request) int {
			if !strings.HasPrefix(r.text, "bad") {
				return 200
			}
			if c.hangs {
				time.Sleep(time.Minute)
			}
			return 500
		}
		config := "webhooks:" + hookFor("a", jobs, fmt.Sprint("concurrency: ", c.concurrency))
		t.Run(c.name, func(t *testing.T) {
			withFixture(t, config, answer, func(b *fixture) {
				for n := range c.count {
					m := c.like
					m.Body, m.Text = []byte(strings.Repeat("x", c.size)), true
					if n == 0 {
						m.Body = append([]byte("bad"), m.Body...)
					}
					b.post(jobs, m)
				}
				b.post(jobs, broker.Message{Group: "other", Body: []byte("other"), Text: true})
				b.send(jobs, "plain")
				b.expect("requests before the first retry", len(b.after(time.Second/2)), 3)
				others := 0
				for _, r := range b.after(0) {
					if r.text == "other" || r.text == "plain" {
						others++
					}
				}
				b.expect("messages outside the group", others, 2)
			})
		})
	}
}
