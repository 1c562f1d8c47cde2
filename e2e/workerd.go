//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/hyroute/hyroute/internal/testbed/lan"
	"github.com/hyroute/hyroute/internal/testbed/process"
)

const workerSecret = "a secret that only these tests use"

// workerd runs one of the test workers. Its storage survives kill and start.
type workerd struct {
	alive   context.Context
	at      *lan.End
	folder  string
	program string
	server  process.Process
	output  tail
}

// startWorkerd bundles the worker of e2e/workerd/<name>.wrangler.json and starts it.
func startWorkerd(ctx, alive context.Context, s settings, at *lan.End, name string) (*workerd, error) {
	return startWorker(ctx, alive, s, at, filepath.Join(s.workerd, name+".wrangler.json"))
}

// startWorker bundles the worker that a wrangler configuration describes, and starts it.
func startWorker(ctx, alive context.Context, s settings, at *lan.End, config string) (*workerd, error) {
	folder, err := os.MkdirTemp("", "workerd-")
	if err != nil {
		return nil, err
	}
	w := &workerd{alive: alive, at: at, folder: folder}
	prepare := exec.CommandContext(ctx, "node", filepath.Join(s.workerd, "prepare.mjs"),
		config, s.web, folder, nodeOrigin, workerSecret)
	prepare.Stderr = &w.output
	program, err := prepare.Output()
	if w.program = strings.TrimSpace(string(program)); err == nil {
		err = w.start(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("start workerd: %w\n%s", errors.Join(err, w.close()), w.log())
	}
	return w, nil
}

func (w *workerd) address() string { return net.JoinHostPort(w.at.IP, "8787") }

func (w *workerd) start(ctx context.Context) error {
	config := filepath.Join(w.folder, "config.capnp")
	args := w.at.Command(w.alive, w.program, "serve", config, "--socket-addr=http="+w.address()).Args
	w.server = process.Process{Args: args, Dir: ".", Ports: []string{w.address()}, Log: &w.output}
	if err := w.server.Launch(w.alive); err != nil {
		return err
	}
	return w.server.AwaitPorts(ctx)
}

func (w *workerd) kill() { w.server.Kill() }

func (w *workerd) close() error {
	w.kill()
	return os.RemoveAll(w.folder)
}

func (w *workerd) log() string { return w.output.String() + w.server.Output() }

func (w *workerd) group() int { return w.server.PID() }
