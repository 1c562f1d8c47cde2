//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/bench/internal/cputime"
	"github.com/hyroute/hyroute/bench/internal/servers"
	"github.com/hyroute/hyroute/internal/testbed/process"
	"github.com/hyroute/hyroute/internal/testbed/remote"
)

// The protocols that clients and backends speak.
const (
	viaSocketIO = "socketio"
	viaNATS     = "nats"
	viaHyroute  = "hyroute"
)

// A setup says which programs make up a subject.
type setup struct {
	name      string
	protocol  string
	goBackend bool
	queue     bool // requests go through a queue, or a queue group of NATS
	webRTC    bool // the clients try direct connections
	store     bool // the backend has a file store
	pending   int  // the backend's messages that wait for absent peers
	other     bool // the backend has the package of the checkout that -other names
}

var setups = []setup{
	{name: "socketio", protocol: viaSocketIO},
	{name: "nats-js", protocol: viaNATS},
	{name: "nats-go", protocol: viaNATS, goBackend: true},
	{name: "hyroute-js", protocol: viaHyroute},
	{name: "hyroute-go", protocol: viaHyroute, goBackend: true},
	{name: "hyroute-js-webrtc", protocol: viaHyroute, webRTC: true},
	{name: "hyroute-go-webrtc", protocol: viaHyroute, goBackend: true, webRTC: true},
	{name: "nats-js-queue", protocol: viaNATS, queue: true},
	{name: "nats-go-queue", protocol: viaNATS, goBackend: true, queue: true},
	{name: "hyroute-js-queue", protocol: viaHyroute, queue: true},
	{name: "hyroute-go-queue", protocol: viaHyroute, goBackend: true, queue: true},
}

func allNames() (names []string) {
	for _, s := range setups {
		names = append(names, s.name)
	}
	return names
}

// A subject is a running setup, with its results.
type subject struct {
	setup
	server           *process.Process // nil with Socket.IO, whose backend is its server
	backend, clients *remote.Process

	firstContact turn
	warmUp       turn
	turns        []turn

	storeFolder string
}

// A turn is what the clients saw in one period of load, and the CPU time that backend and server used for it.
type turn struct {
	outcome
	backend, server time.Duration
	written         int64 // the bytes that the backend wrote to files and sockets
}

func chooseSubjects(names []string) (subjects []*subject, err error) {
	for _, name := range names {
		i := slices.Index(allNames(), name)
		if i < 0 {
			return nil, fmt.Errorf("unknown subject %q: choose from %s", name, strings.Join(allNames(), ", "))
		}
		subjects = append(subjects, &subject{setup: setups[i]})
	}
	return subjects, nil
}

// start runs the subject's programs, and measures the first contact of its clients, of which atOnce may overlap.
func (s *subject) start(ctx context.Context, atOnce int) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	address, err := s.startServer(self)
	if err != nil {
		return err
	}
	backend := exec.Command("node", "requests/backend.mjs")
	if s.goBackend {
		backend = exec.Command(self, "-role", backendRole)
	}
	if s.backend, err = remote.Start(backend, nil, os.Stderr); err != nil {
		return err
	}
	at := target{Protocol: s.protocol, Address: address, WebRTC: s.webRTC, Queue: s.queue}
	at.Checkout = ".."
	at.Pending = s.pending
	at.Unawaited = *unawaited
	if s.other {
		at.Checkout = *otherPath
	}
	if s.store {
		if s.storeFolder, err = os.MkdirTemp("", "hyroute-requests-"); err != nil {
			return err
		}
		at.Store = s.storeFolder
	}
	if err := s.backend.Call(ctx, "serve", nil, at); err != nil {
		return err
	}
	if s.clients, err = remote.Start(exec.Command(self, "-role", clientsRole), nil, os.Stderr); err != nil {
		return err
	}
	first := meeting{Target: at, Clients: *clientCount, Gap: *firstGap, AtOnce: atOnce}
	s.firstContact, err = s.measure(ctx, "meet", first)
	return err
}

func (s *subject) takeWarmUpTurn(ctx context.Context) (err error) {
	s.warmUp, err = s.measure(ctx, "ask", load{Length: *turnLength, Period: *period})
	return err
}

// startServer starts the server, if the subject has one, and returns the address to which clients connect.
func (s *subject) startServer(self string) (address string, err error) {
	if s.protocol == viaHyroute {
		node, err := servers.Hyroute(*hyroutePath, "")
		if err != nil {
			return "", err
		}
		s.server = &node.Process
		return node.HTTP, nil
	}
	free, err := servers.FreeAddresses(1)
	if err != nil {
		return "", err
	}
	if s.protocol == viaSocketIO {
		return free[0], nil
	}
	s.server = &process.Process{Args: []string{self, "-role", natsRole, servers.Port(free[0])}, Ports: free}
	return free[0], s.server.Start()
}

func (s *subject) takeTurn(ctx context.Context) error {
	t, err := s.measure(ctx, "ask", load{Length: *turnLength, Period: *period})
	s.turns = append(s.turns, t)
	return err
}

// measure has the clients carry out a call, and adds the CPU time that it cost the others.
func (s *subject) measure(ctx context.Context, call string, argument any) (t turn, err error) {
	backendBefore, serverBefore, err := s.cpu()
	if err != nil {
		return t, err
	}
	writtenBefore, err := bytesWritten(s.backend.PID())
	if err != nil {
		return t, err
	}
	if err := s.clients.Call(ctx, call, &t.outcome, argument); err != nil {
		return t, err
	}
	if t.Answered == 0 {
		return t, fmt.Errorf("no request was answered: %v", t.Failures)
	}
	backend, server, err := s.cpu()
	if err != nil {
		return t, err
	}
	t.backend = backend - backendBefore
	t.server = server - serverBefore
	written, err := bytesWritten(s.backend.PID())
	t.written = written - writtenBefore
	return t, err
}

func (s *subject) cpu() (backend, server time.Duration, err error) {
	backend, err = cputime.Of(s.backend.PID())
	if err == nil && s.server != nil {
		server, err = cputime.Of(s.server.PID())
	}
	return backend, server, err
}

func (s *subject) startProfile(ctx context.Context) error {
	if *profiles == "" {
		return nil
	}
	if err := os.MkdirAll(*profiles, 0o755); err != nil {
		return err
	}
	return s.backend.Call(ctx, "startProfile", nil, filepath.Join(*profiles, s.name))
}

func (s *subject) endProfile(ctx context.Context) error {
	if *profiles == "" {
		return nil
	}
	return s.backend.Call(ctx, "endProfile", nil)
}

func (s *subject) close() {
	for _, p := range []*remote.Process{s.clients, s.backend} {
		if p != nil {
			p.Kill()
		}
	}
	if s.server != nil {
		s.server.Close()
	}
	if s.storeFolder != "" {
		os.RemoveAll(s.storeFolder)
	}
}
