package slowlinktest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/server"
)

func TestMissedComesAtItsPlace(t *testing.T) {
	const limit = 100
	for _, later := range [][]string{nil, {"later"}} {
		t.Run(fmt.Sprint(later), func(t *testing.T) {
			eachKind(t, func(t *testing.T, kind consumerKind) {
				file := filepath.Join(t.TempDir(), "node.yaml")
				config := fmt.Appendf(nil, "addressSettings: [{match: news, maxMessages: %d, whenFull: drop}]", limit)
				testbed.Check(t, os.WriteFile(file, config, 0o600))
				node := bubble.Start(t, server.Config{ConfigFile: file})
				backend := node.Connect(host.Options{})
				far, _ := connectFar(node, 100*time.Millisecond)
				var got record[string]
				events := far.Events(t.Context())
				go func() {
					for event := range events {
						if _, missed := event.(host.Missed); missed {
							got.add("missed")
						}
					}
				}()
				kind.consume(t, far, func(m *host.Delivered) {
					time.Sleep(100 * time.Millisecond)
					got.add(m.Text())
					time.Sleep(time.Millisecond)
				})
				for range limit + 10 {
					kind.send(t, backend, "old", host.Properties{})
				}
				time.Sleep(8 * time.Second)
				for _, text := range later {
					kind.send(t, backend, text, host.Properties{})
				}
				time.Sleep(time.Minute)
				want := slices.Concat(slices.Repeat([]string{"old"}, limit), []string{"missed"}, later)
				if !slices.Equal(got.all(), want) {
					t.Errorf("the subscriber saw %v", got.all())
				}
			}, feedKind, durableKind)
		})
	}
}
