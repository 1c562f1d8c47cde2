package durable

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn/natstest"
)

const diskVariable = "HYROUTE_TEST_DISK"

// withSmallDisk runs the test in a process with a private mount namespace, where temporary folders are on 32 MiB.
func withSmallDisk(t *testing.T, test func()) {
	if dir := os.Getenv(diskVariable); dir != "" {
		if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=32m"); err != nil {
			tier.Unsupported(t, "cannot mount a tmpfs: %v", err)
		}
		t.Setenv("TMPDIR", dir)
		t.Setenv("GOTMPDIR", dir)
		test()
		return
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.timeout=5m", "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), diskVariable+"="+t.TempDir())
	child.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	output, err := child.CombinedOutput()
	if _, ran := errors.AsType[*exec.ExitError](err); ran {
		t.Fatalf("%s", output)
	} else if err != nil || strings.Contains(string(output), "--- SKIP") {
		tier.Unsupported(t, "needs user namespaces: %v %s", err, output)
	}
}

var filler = strings.Repeat("x", 64<<10)

// fill sends until the disk is full, and returns what was confirmed.
func (o owner) fill(queue string) (sent []string) {
	for len(sent) < 1000 {
		if err := o.send(queue, filler); err != nil {
			fails(o.t, err, broker.ErrDiskFull)
			return sent
		}
		sent = append(sent, filler)
	}
	o.t.Fatal("no send was refused")
	return nil
}

func (o owner) sendWhenRoom(queue, body string) {
	err := o.send(queue, body)
	for end := time.Now().Add(timeouts.Long); errors.Is(err, broker.ErrDiskFull) && time.Now().Before(end); {
		time.Sleep(20 * time.Millisecond)
		err = o.send(queue, body)
	}
	check(o.t, err)
}

func TestFullDiskRecoversWhenDrained(t *testing.T) {
	tier.Integration(t)
	withSmallDisk(t, func() {
		s := newSite(t, natstest.Single(t))
		o := s.open()
		var old []string // at the front of the log, and more than the reserve
		for range 160 {
			old = append(old, filler)
			check(t, o.send("old", filler))
		}
		sent := o.fill("q")
		o.Abort()
		s.restart(func() {})
		o = s.open()
		o.holds("q", sent...)
		for range sent {
			o.purge("q", 1)
		}
		large := strings.Repeat("x", 6<<20)
		o.sendWhenRoom("q", large)
		o = s.open()
		o.holds("old", old...)
		o.holds("q", large)
	})
}

func TestDiskFilledByAnotherProgram(t *testing.T) {
	tier.Integration(t)
	withSmallDisk(t, func() {
		s := newSite(t, natstest.Single(t))
		o, other := s.open(), filepath.Join(t.TempDir(), "other")
		check(t, o.send("q", "1", "2"))
		fails(t, os.WriteFile(other, make([]byte, 32<<20), 0o600), syscall.ENOSPC)
		o.purge("q", 1)
		sent := o.fill("more")
		check(t, os.Remove(other))
		o.sendWhenRoom("q", "3")
		o = s.open()
		o.holds("q", "2", "3")
		o.holds("more", sent...)
	})
}
