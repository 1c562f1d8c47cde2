package memorytest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/process"
	"github.com/hyroute/hyroute/internal/testbed/testcerts"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
)

type protocol struct {
	name, flag string
	login      login
	heartbeat  string
}

var protocols = []protocol{
	{"mqtt", "--mqtt", loginMQTT, ""}, {"stomp", "--stomp", loginSTOMP, ""},
	{"amqp", "--amqp", loginAMQP, codec.EmptyFrame}, {"native", "--listen", loginNative, ""},
}

// A site is a node that finds a memory limit where a container has it.
type site struct {
	process.Process
	t      *testing.T
	secure *tls.Config // nil without TLS
}

func newSite(t *testing.T, mebibytes int, secure bool, config string) *site {
	script := fmt.Sprintf(`mount -t tmpfs none /sys/fs/cgroup && echo %d >/sys/fs/cgroup/memory.max && exec "$@"`,
		mebibytes<<20)
	container := []string{"unshare", "--map-root-user", "--mount", "sh", "-c", script, "sh"}
	if output, err := exec.Command(container[0], container[1:]...).CombinedOutput(); err != nil {
		tier.Unsupported(t, "this needs unshare and user namespaces: %v %s", err, output)
	}
	s := &site{t: t}
	s.Ports = ports.Reserve(t, len(protocols)+1)
	s.Args = append(container, testbed.Current().Path("bin/hyroute"), "serve", "--no-web", "--data", "data")
	s.Args = append(s.Args, "--config", "node.yaml", "--metrics", s.Ports[len(protocols)])
	s.Files = map[string]string{"node.yaml": config}
	for i, p := range protocols {
		s.Args = append(s.Args, p.flag, s.Ports[i])
	}
	if secure {
		certificate := testcerts.Issue("localhost", nil, testcerts.Far)
		s.Files["cert.pem"] = certificate.Cert
		s.Files["key.pem"] = certificate.Private
		s.Args = append(s.Args, "--tls-cert", "cert.pem", "--tls-key", "key.pem")
		s.secure = &tls.Config{ServerName: "localhost", RootCAs: x509.NewCertPool()}
		s.secure.CurvePreferences = []tls.CurveID{tls.X25519} // the cheapest
		s.secure.RootCAs.AppendCertsFromPEM([]byte(certificate.Cert))
	}
	t.Cleanup(s.Close)
	testbed.Check(t, s.Start())
	return s
}

// connect logs a client in, which stays until ctx ends.
func (s *site) connect(ctx context.Context, index int, name string) (request func() error, err error) {
	raw, err := net.Dial("tcp", s.Ports[index])
	if err != nil {
		return nil, err
	}
	_ = raw.(*net.TCPConn).SetLinger(0) // so that the ports are free again at once
	conn := raw
	if s.secure != nil {
		conn = tls.Client(raw, s.secure)
	}
	p := protocols[index]
	hung := time.AfterFunc(timeouts.Long, func() { raw.Close() })
	defer hung.Stop()
	request, err = p.login(ctx, conn, name)
	if err != nil {
		raw.Close()
		return nil, err
	}
	go func() {
		defer raw.Close()
		for sleep.For(ctx, 20*time.Second) == nil {
			if p.heartbeat != "" {
				fmt.Fprint(conn, p.heartbeat)
			}
		}
	}()
	return request, nil
}

func inParallel(count int, do func(i int)) {
	const workers = 32
	var group sync.WaitGroup
	for first := range workers {
		group.Go(func() {
			for i := first; i < count; i += workers {
				do(i)
			}
		})
	}
	group.Wait()
}

// offer connects a crowd, makes a request for each client that the node took, and disconnects them.
func (s *site) offer(index, count int) {
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	name := protocols[index].name
	requests := make([]func() error, count)
	results := make([]error, count)
	inParallel(count, func(i int) { requests[i], results[i] = s.connect(ctx, index, fmt.Sprint(name, i)) })
	admitted := slices.Index(results, nil)
	requests = slices.DeleteFunc(requests, func(request func() error) bool { return request == nil })
	// The node closes a surplus connection without an answer if it is slow, as it can be on a busy machine.
	unexplained := slices.DeleteFunc(results, func(err error) bool {
		return err == nil || strings.Contains(err.Error(), reason)
	})
	told := count - len(requests) - len(unexplained)
	s.t.Logf("%s: %d admitted, %d told the reason, %d closed", name, len(requests), told, len(unexplained))
	if len(requests) == 0 || told <= len(unexplained) {
		s.t.Fatalf("some must be admitted, and the others told why not: %v", unexplained[:min(3, len(unexplained))])
	}
	hung := time.AfterFunc(timeouts.Long, cancel)
	defer hung.Stop()
	if name == "mqtt" { // a device returns, whose first connection the node takes for alive
		again, err := s.connect(ctx, index, fmt.Sprint(name, admitted))
		testbed.Check(s.t, err)
		requests[0] = again
	}
	failures := make([]error, len(requests))
	inParallel(len(requests), func(i int) { failures[i] = requests[i]() })
	for _, err := range failures {
		testbed.Check(s.t, err)
	}
}

// awaitEmpty returns when the node has closed the sockets of a crowd.
func (s *site) awaitEmpty() {
	testbed.Check(s.t, s.Await(s.t.Context(), "the crowd's end", func() bool {
		open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", s.PID()))
		return err == nil && len(open) < 100
	}))
}

func TestAFullNodeRefusesNewClientsAndServesTheOthers(t *testing.T) {
	tier.Integration(t)
	mebibytes, clients := 48, 500
	if tier.IsLong() {
		mebibytes, clients = 256, 20_000
	}
	for name, secure := range map[string]bool{"plain": false, "TLS": true} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, mebibytes, secure, "{}")
			for index := range protocols {
				s.offer(index, clients)
				s.awaitEmpty()
			}
			if !strings.Contains(s.Output(), "leave room for at most") {
				t.Errorf("the node does not say how many clients fit: %s", s.Output())
			}
			s.checkPeak(mebibytes)
		})
	}
}

func (s *site) checkPeak(mebibytes int) {
	peak, err := s.PeakRSS()
	testbed.Check(s.t, err)
	s.t.Logf("the peak was %d MiB, with the program's code", peak>>20)
	if tier.IsLong() && peak>>20 > int64(mebibytes) {
		s.t.Error("the node would have been killed")
	}
}
