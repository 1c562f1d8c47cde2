//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/pprof"
	"strconv"
	"strings"

	natsclient "github.com/nats-io/nats.go"

	"github.com/hyroute/hyroute/bench/internal/nats"
	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/remote"
)

// The child processes that the command starts from its own binary.
const (
	clientsRole = "clients"
	backendRole = "backend"
	natsRole    = "nats-server"
)

// backendName is the backend's name or queue on a node, and its subject in NATS. backend.mjs has it too.
const backendName = "backend"

// A target tells clients and backends where and how to connect.
type target struct {
	Protocol string `json:"protocol"`
	Address  string `json:"address"`
	WebRTC   bool   `json:"webRTC"`
	Queue    bool   `json:"queue"`

	// These are for a Node.js backend of hyroute.
	Checkout string `json:"checkout"` // whose package it loads
	Store    string `json:"store"`    // the folder of its file store, if it has one
	Pending  int    `json:"pending"`  // messages that it sends to absent peers

	Unawaited bool `json:"unawaited"` // its listener does not wait for the delivery of the reply
}

func playRole(ctx context.Context, role string, arguments []string) error {
	control := remote.Server{Out: os.Stdout}
	switch role {
	case clientsRole:
		return control.Serve(os.Stdin, new(crowd).handle)
	case backendRole:
		return control.Serve(os.Stdin, new(backend).handle)
	case natsRole:
		port, err := strconv.Atoi(strings.Join(arguments, " "))
		if err != nil {
			return err
		}
		return nats.Serve(ctx, -1, port)
	}
	return fmt.Errorf("unknown role %q", role)
}

// A backend answers each request with its own content. It is the Go counterpart of backend.mjs.
type backend struct{ profile *os.File }

func (b *backend) handle(ctx context.Context, call remote.Call) (any, error) {
	switch call.Name {
	case "serve":
		return remote.With(call, func(at target) (any, error) { return nil, serve(ctx, at) })
	case "startProfile":
		return remote.With(call, func(path string) (any, error) { return nil, b.startProfile(path) })
	case "endProfile":
		pprof.StopCPUProfile()
		return nil, b.profile.Close()
	}
	return nil, remote.ErrUnknownCall
}

func (b *backend) startProfile(path string) (err error) {
	if b.profile, err = os.Create(path + ".pprof"); err != nil {
		return err
	}
	return pprof.StartCPUProfile(b.profile)
}

// serve returns once clients can reach the backend, which then runs until the process ends.
func serve(ctx context.Context, at target) error {
	if at.Protocol == viaNATS {
		connection, err := natsclient.Connect("ws://" + at.Address)
		if err != nil {
			return err
		}
		group := "" // none
		if at.Queue {
			group = backendName
		}
		_, err = connection.QueueSubscribe(backendName, group, func(m *natsclient.Msg) { m.Respond(m.Data) })
		return errors.Join(err, connection.Flush())
	}
	me, err := host.Connect(ctx, "ws://"+at.Address+"/ws", host.Options{
		Domain: "localhost", Name: backendName, Loopback: true, Listener: func(m *host.Message) { m.Reply(m.Raw()) },
	})
	if err != nil {
		return err
	}
	if at.Queue {
		_, err = me.Queue(backendName).Consume(ctx, func(m *host.Delivered) error { return m.Reply(m.Text()) })
		return err
	}
	return me.Ready(ctx)
}
