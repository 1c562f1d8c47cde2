//go:build linux

package pods

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

// A Set is a running StatefulSet. Its pods end with the context of Start.
type Set struct {
	Manifest string            // the StatefulSet's file
	Image    string            // a folder with an OCI layout
	Secret   map[string]string // for secretKeyRef
	Volumes  map[string]string // folders by name; any other volume is a claim
	Network  *lan.LAN
	Dir      string // for the root and the claims
	Log      io.Writer
	Fail     func(error) // called when the kubelet would kill a pod

	set       statefulSet
	container container
	image     imageConfig
	started   int

	mu   sync.Mutex
	pods []*pod // by ordinal; nil until it is first created
}

// Start starts all pods and waits until they are ready. The first ones cannot look up the later ones yet.
func (s *Set) Start(ctx context.Context) (err error) {
	if s.set, err = readStatefulSet(s.Manifest); err != nil {
		return err
	}
	s.container, s.pods = s.set.Spec.Template.Spec.Containers[0], make([]*pod, s.set.Spec.Replicas)
	if s.image, err = unpack(s.Image, filepath.Join(s.Dir, "root")); err != nil {
		return err
	}
	for ordinal := range s.pods {
		if err := s.create(ctx, ordinal); err != nil {
			return err
		}
	}
	return s.awaitReady(ctx)
}

// RollingRestart replaces the pods from the last to the first, each as soon as all are ready.
func (s *Set) RollingRestart(ctx context.Context) error {
	for ordinal := len(s.pods) - 1; ordinal >= 0; ordinal-- {
		old := s.pods[ordinal]
		if err := old.terminate(seconds(s.set.Spec.Template.Spec.TerminationGracePeriodSeconds)); err != nil {
			return fmt.Errorf("stopping %s: %w", old.name, err)
		}
		// Packets for a deleted pod vanish.
		if err := errors.Join(old.host.Partition(), s.create(ctx, ordinal), s.awaitReady(ctx)); err != nil {
			return err
		}
	}
	return nil
}

func (s *Set) create(ctx context.Context, ordinal int) (err error) {
	p := &pod{name: fmt.Sprint(s.set.Metadata.Name, "-", ordinal)}
	s.started++
	if p.host, err = s.Network.Add(fmt.Sprint("pod", s.started)); err != nil {
		return err
	}
	s.mu.Lock()
	s.pods[ordinal] = p
	s.mu.Unlock()
	if p.process.Args, err = s.command(ctx, p); err != nil {
		return err
	}
	p.process.Dir, p.process.Log = ".", s.Log
	if err := errors.Join(s.publishNames(), p.process.Launch(ctx)); err != nil {
		return err
	}
	ctx, p.stop = context.WithCancel(ctx)
	go p.watch(ctx, s.container, s.container.ReadinessProbe, p.ready.Store)
	go p.watch(ctx, s.container, s.container.LivenessProbe, func(ok bool) {
		if !ok {
			s.Fail(fmt.Errorf("%s failed its liveness probe", p.name))
		}
	})
	return nil
}

func (s *Set) hostsFile() string { return filepath.Join(s.Dir, "hosts") }

// publishNames stands in for the headless service. Go's resolver keeps this file for 5 s, as a DNS cache would.
func (s *Set) publishNames() error {
	var lines []byte
	for _, p := range s.pods {
		if p != nil {
			lines = fmt.Appendf(lines, "%s %s.%s\n", p.host.IP, p.name, s.set.Spec.ServiceName)
		}
	}
	return os.WriteFile(s.hostsFile(), lines, 0o644)
}

func (s *Set) readyPods() (ready []*pod) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.pods {
		if p != nil && p.ready.Load() {
			ready = append(ready, p)
		}
	}
	return ready
}

func (s *Set) awaitReady(ctx context.Context) error {
	for len(s.readyPods()) < len(s.pods) {
		if sleep.For(ctx, 100*time.Millisecond) != nil {
			return fmt.Errorf("%d of %d pods are ready: %w", len(s.readyPods()), len(s.pods), context.Cause(ctx))
		}
	}
	return nil
}

// Serve passes each connection to a named port of a ready pod, as a service does. It adds TLS for its clients.
func (s *Set) Serve(listener net.Listener, port string, secure *tls.Config) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			defer client.Close()
			ready := s.readyPods()
			if len(ready) == 0 {
				return
			}
			node, err := tls.Dial("tcp", ready[rand.N(len(ready))].host.IP+s.container.port(port), secure)
			if err != nil {
				return
			}
			go func() {
				defer node.Close()
				io.Copy(node, client)
			}()
			io.Copy(client, node)
		}()
	}
}
