package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/hyroute/hyroute/bench/internal/servers"
	"github.com/hyroute/hyroute/bench/internal/stats"
	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/logclient"
)

// A logNode is a durable node. Its folder is in TMPDIR, and each log that it offloads costs a sync there.
type logNode struct {
	testbed.Node
	metrics string
}

func startLogNode() (*logNode, error) { return startLogNodeOf(*binary) }

func startLogNodeOf(binary string) (*logNode, error) {
	program, err := filepath.Abs(binary)
	if err != nil {
		return nil, err
	}
	at, err := servers.FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	n := &logNode{metrics: at[0]}
	n.Timeout = 2 * time.Hour
	n.Args = []string{program, "serve", "--no-web", "--listen", testbed.AnyPort, "--metrics", at[0], "--data", "data"}
	n.Args = append(n.Args, "--config", "node.yaml")
	if err = n.restart(0); err != nil {
		n.Close()
	}
	return n, err
}

// restart stops the node cleanly, and starts it with a memory budget, or for 0 with the default settings.
func (n *logNode) restart(memory int) error {
	if memory > 0 {
		return n.restartWith(fmt.Sprintf("limits: {memory: %d}", memory))
	}
	return n.restartWith("{}")
}

func (n *logNode) restartWith(config string) error {
	if err := n.Stop(syscall.SIGTERM, time.Minute); err != nil {
		return err
	}
	n.Files = map[string]string{"node.yaml": config}
	return n.Start()
}

func (n *logNode) metric(name string) int { return readMetric(n.metrics, name) }

// readMetric returns the sum of a metric's series, or -1.
func readMetric(address, name string) (sum int) {
	response, err := http.Get("http://" + address + "/metrics")
	if err != nil {
		return -1
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	for line := range strings.Lines(string(text)) {
		if series, value, _ := strings.Cut(strings.TrimSpace(line), " "); strings.Split(series, "{")[0] == "hyroute_"+name {
			number, _ := strconv.ParseFloat(value, 64)
			sum += int(number)
		}
	}
	return sum
}

// fill writes logs of one entry.
func (n *logNode) fill(prefix string, count, size int) error {
	c, err := logclient.Connect(context.Background(), n.URL())
	if err != nil {
		return err
	}
	defer c.Close()
	entry := strings.Repeat("x", size)
	return inParallel(count, 256, func(i int) error {
		_, err := c.Append(context.Background(), fmt.Sprintf("%s.%08x.yjs", prefix, uint32(i)*2654435761), 1, entry)
		return err
	})
}

func (n *logNode) awaitOffloaded(count int) error {
	return n.Await(context.Background(), "logs to be offloaded", func() bool {
		time.Sleep(500 * time.Millisecond)
		return n.metric("room_logs_offloaded") >= count
	})
}

// offloadNow spares the ten minutes' wait, by a restart with a budget that the logs' summaries nearly fill. Such a node
// still keeps its newest logs, so it first gets some tiny ones.
func (n *logNode) offloadNow(count int) error {
	if err := n.fill("newer", max(count/100, 120), 1); err != nil {
		return err
	}
	time.Sleep(2 * time.Second) // a larger log must be unused for longer
	if err := n.restart(max(1<<20, 320*n.metric("room_logs"))); err != nil {
		return err
	}
	if err := n.awaitOffloaded(count); err != nil {
		return err
	}
	return n.restart(0)
}

// manyLogs measures what closed logs take on a node with the default settings.
func manyLogs() error {
	count, more := scaled(1_000_000), 1000
	n, err := startLogNode()
	if err != nil {
		return err
	}
	defer n.Close()
	printTable(fmt.Sprintf("%d closed logs of 2 KB", count),
		"after", "offloaded", "budget for each", "RSS", "peak RSS", "CPU of this process")
	report := func(when string) error {
		rss, _ := n.RSS()
		peak, _ := n.PeakRSS()
		cpu, err := n.CPU()
		fmt.Printf("| %s | %d | %d bytes | %d MiB | %d MiB | %.1f s |\n", when, n.metric("room_logs_offloaded"),
			n.metric("memory_used_bytes")/n.metric("room_logs"), rss>>20, peak>>20, cpu.Seconds())
		return err
	}
	const inJournal = 64 << 20 / 2000 // at most so many stay for ten minutes
	for _, step := range []func() error{
		func() error { return n.fill("documents", count, 2000) },
		func() error { return n.awaitOffloaded(count - inJournal) },
		func() error { return n.fill("new", more, 2000) },
		func() error { return report(fmt.Sprint("writing them, and ", more, " new ones")) },
		func() error { return n.restart(0) },
		func() error { return report("a restart") },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// logRestart lets nodes with small and large logs take turns at being killed and started.
func logRestart() error {
	count, sizes := scaled(50_000), []int{2000, 20_000}
	var all []*logNode
	for _, size := range sizes {
		n, err := startLogNode()
		if err != nil {
			return err
		}
		defer n.Close()
		if err := n.fill("documents", count, size); err != nil {
			return err
		}
		if err := n.offloadNow(count); err != nil {
			return err
		}
		all = append(all, n)
	}
	seconds := make([][]float64, len(all))
	for range 7 {
		for i, n := range all {
			n.Kill()
			if err := n.Start(); err != nil {
				return err
			}
			cpu, err := n.CPU()
			if err != nil {
				return err
			}
			seconds[i] = append(seconds[i], cpu.Seconds())
		}
	}
	small, large := stats.Median(seconds[0]), stats.Median(seconds[1])
	printTable(fmt.Sprintf("CPU of a restart with %d closed logs", count),
		"2 KB", "20 KB", "ratio", "journals")
	fmt.Printf("| %.2f s | %.2f s | %.2f | %d and %d KiB |\n", small, large, large/small,
		all[0].metric("journal_bytes")>>10, all[1].metric("journal_bytes")>>10)
	return nil
}

// logOpening measures a connected client from its join until it has read the log.
func logOpening() error {
	printTable("Opening a document, median",
		"entries", "in the journal", "offloaded", "offloaded, opened again", "ratio")
	for _, size := range []int{200, 10_000} {
		if err := measureOpening(scaled(100), size); err != nil {
			return err
		}
	}
	return nil
}

const documentEntries = 10

func measureOpening(count, size int) error {
	n, err := startLogNode()
	if err != nil {
		return err
	}
	defer n.Close()
	write := func(kind string) error {
		return n.asClient(func(client *host.Runtime) error {
			return inParallel(count, 32, func(i int) error {
				return withLog(client, fmt.Sprint(kind, i), func(log *host.RoomLog) (err error) {
					for range documentEntries {
						if err == nil {
							err = log.Append(context.Background(), make([]byte, size))
						}
					}
					return err
				})
			})
		})
	}
	for _, step := range []func() error{
		func() error { return write("closed") },
		func() error { return n.offloadNow(count) },
		func() error { return write("journal") },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	var ms [3][]float64
	err = n.asClient(func(client *host.Runtime) error {
		for i := range count {
			for _, column := range [][]int{{0, 1, 2}, {1, 0, 2}, {1, 2, 0}}[i%3] {
				took, err := timeOpening(client, fmt.Sprint([]string{"journal", "closed", "closed"}[column], i))
				if err != nil {
					return err
				}
				ms[column] = append(ms[column], took.Seconds()*1000)
			}
		}
		return nil
	})
	if loads := n.metric("room_log_loads_total"); err != nil || loads != count {
		return fmt.Errorf("%d of %d documents were loaded: %v", loads, count, err)
	}
	inJournal, closed, again := stats.Median(ms[0]), stats.Median(ms[1]), stats.Median(ms[2])
	fmt.Printf("| %d of %d bytes | %.2f ms | %.2f ms | %.2f ms | %.2f |\n",
		documentEntries, size, inJournal, closed, again, closed/min(inJournal, again))
	return nil
}

func (n *logNode) asClient(use func(*host.Runtime) error) error {
	client, err := host.Connect(context.Background(), n.URL(), host.Options{NoDirect: true})
	if err != nil {
		return err
	}
	defer client.Close()
	return use(client)
}

func withLog(client *host.Runtime, name string, use func(*host.RoomLog) error) error {
	ctx := context.Background()
	room, err := client.Join(ctx, name, host.JoinOptions{})
	if err != nil {
		return err
	}
	defer room.Leave(ctx)
	log, err := room.OpenLog(ctx, host.RoomLogOptions{})
	if err != nil {
		return err
	}
	return use(log)
}

func timeOpening(client *host.Runtime, name string) (took time.Duration, err error) {
	start, entries := time.Now(), 0
	err = withLog(client, name, func(log *host.RoomLog) error {
		for item, err := range log.Read(context.Background(), host.RoomLogReadOptions{NoFollow: true}) {
			if err != nil {
				return err
			} else if item.Type == host.LogEntry {
				entries++
			}
		}
		if took = time.Since(start); entries != documentEntries {
			return fmt.Errorf("%s has %d entries", name, entries)
		}
		return nil
	})
	return took, err
}
