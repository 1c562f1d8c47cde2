//go:build linux

// Package cluster has the parts of the cluster case: three machines, a load balancer, and clients that keep a history.
package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/internal/testbed/lan"
	"github.com/hyroute/hyroute/internal/testbed/process"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

const (
	domain = "cluster.example"

	httpPort, metricsPort, natsPort, routePort = ":8080", ":9090", ":4222", ":6222"
)

// MaxSize is the largest number of machines in a cluster.
const MaxSize = 5

// Config says how to run the machines.
type Config struct {
	Hyroute    string // the binary
	NATSServer string // the binary of an external server for each machine; empty: embedded servers
	Dir        string
	Log        io.Writer

	Size     int             // default: 3, at most MaxSize; more than 3 need external servers
	Pinned   bool            // each node knows only the external server on its own machine
	Releases [MaxSize]string // other binaries, by the machine's index; an array keeps Config comparable
}

// A Machine is a network namespace with a node, and perhaps a NATS server. Faults hit both.
type Machine struct {
	*lan.End
	programs  []*process.Process // the node is last
	data      string             // the folder of the node or of its NATS server
	log       io.Writer
	unhealthy atomic.Bool // as the load balancer sees it
}

// Machines form one cluster.
type Machines []*Machine

// NewMachines prepares the machines.
func NewMachines(network *lan.LAN, c Config) (all Machines, err error) {
	if c.Size < 0 || c.Size > MaxSize {
		return nil, fmt.Errorf("cluster: Config.Size must be between 0 and %d, got %d", MaxSize, c.Size)
	}
	for i := range cmp.Or(c.Size, 3) {
		name := fmt.Sprint("n", i+1)
		end, err := network.Add(name)
		if err != nil {
			return nil, err
		}
		all = append(all, &Machine{End: end, data: filepath.Join(c.Dir, name), log: c.Log})
	}
	secret := rand.Text() + rand.Text()
	for i, m := range all {
		data := m.data
		node := []string{
			cmp.Or(c.Releases[i], c.Hyroute), "serve", "--no-web", "--api", "--domain", domain,
			"--listen", m.IP + httpPort, "--metrics", m.IP + metricsPort,
		}
		if c.Releases[i] == "" {
			node = append(node, "--anonymous")
		}
		if c.NATSServer == "" {
			m.install(append(node, "--data", data,
				"--cluster", all.list("%s"+routePort), "--cluster-listen", m.IP+routePort, "--cluster-secret", secret))
			continue
		}
		routes, known := all.list(`"nats://%s`+routePort+`"`), all
		if c.Pinned {
			known = Machines{m}
		}
		config := fmt.Appendf(nil, natsConfig, m.Name, m.IP+natsPort, data, m.IP+routePort, routes, c.Pinned)
		if err := os.WriteFile(data+".conf", config, 0o600); err != nil {
			return nil, err
		}
		m.install([]string{c.NATSServer, "-c", data + ".conf"}, m.IP+natsPort)
		m.install(append(node, "--nats", known.list("nats://%s"+natsPort)))
	}
	return all, nil
}

const natsConfig = `server_name: %s
listen: %q
jetstream { store_dir: %q, sync_interval: always }
cluster { name: e2e, listen: %q, routes: [%s], ping_interval: "1s", no_advertise: %t }
`

// list formats each machine's IP address, and joins them by commas.
func (all Machines) list(format string) string {
	var items []string
	for _, m := range all {
		items = append(items, fmt.Sprintf(format, m.IP))
	}
	return strings.Join(items, ",")
}

// Write adds the machine's name to its programs' output.
func (m *Machine) Write(p []byte) (int, error) {
	for line := range strings.Lines(string(p)) {
		fmt.Fprintf(m.log, "%s: %s", m.Name, line)
	}
	return len(p), nil
}

// install adds a program. Start waits for its ports.
func (m *Machine) install(args []string, ports ...string) {
	args = m.Command(context.Background(), args[0], args[1:]...).Args
	m.programs = append(m.programs, &process.Process{Args: args, Dir: ".", Ports: ports, Log: m})
}

// Start starts the programs, and does not wait for the cluster.
func (m *Machine) Start(ctx context.Context) error {
	for _, p := range m.programs {
		if err := p.Launch(ctx); err != nil {
			return err
		}
		if err := p.AwaitPorts(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Signal sends a signal to the programs.
func (m *Machine) Signal(signal syscall.Signal) (err error) {
	for _, p := range m.programs {
		if p.PID() != 0 {
			err = errors.Join(err, p.Signal(signal))
		}
	}
	return err
}

// Kill ends the programs at once.
func (m *Machine) Kill() error {
	err := m.Signal(syscall.SIGKILL)
	for _, p := range m.programs {
		p.Kill()
	}
	return err
}

// Stop ends the node and then its NATS server, as a service manager would.
func (m *Machine) Stop() (err error) {
	for _, p := range slices.Backward(m.programs) {
		err = errors.Join(err, p.Stop(syscall.SIGINT, timeouts.Long))
	}
	return err
}

// get returns the body of a successful response, or "".
func (m *Machine) get(portAndPath string, timeout time.Duration) string {
	client := http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + m.IP + portAndPath)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); err == nil && response.StatusCode == http.StatusOK {
		return string(body)
	}
	return ""
}

// Owner waits until these machines see just each other and one of them serves the queues. It returns that one.
func (all Machines) Owner(ctx context.Context) (owner *Machine, err error) {
	err = await(ctx, fmt.Sprintf("a cluster of %d nodes with a queue owner", len(all)), func() bool {
		owners := 0
		for _, m := range all {
			metrics := strings.Split(m.get(metricsPort+"/metrics", 5*time.Second), "\n")
			if m.unhealthy.Load() || !slices.Contains(metrics, fmt.Sprint("hyroute_cluster_nodes ", len(all))) ||
				!slices.Contains(metrics, "hyroute_queues_available 1") {
				return false
			}
			if slices.Contains(metrics, "hyroute_queue_owner 1") {
				owner, owners = m, owners+1
			}
		}
		return owners == 1
	})
	return owner, err
}

func await(ctx context.Context, what string, done func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, timeouts.Long)
	defer cancel()
	for !done() {
		if !pause(ctx) {
			return fmt.Errorf("waiting for %s: %w", what, ctx.Err())
		}
	}
	return nil
}

// pause separates two polls or two messages of a client. It reports whether ctx is still alive.
func pause(ctx context.Context) bool { return sleep.For(ctx, 200*time.Millisecond) == nil }
