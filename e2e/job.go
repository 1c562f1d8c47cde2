//go:build linux

package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"
)

// A job is a case with one pair. It runs in a process and a sandbox of its own, and produces one line of output.
type job struct {
	name, pair string
	demand     demand
	atOnce     int // how many jobs of its case may overlap in a full run; 0: one
	run        func(context.Context) (line, error)
}

// starting is held while a child starts its ends. Many browsers that start at once time out, and disturb running jobs.
var starting sync.Mutex

// endStartup tells a child's parent, by an empty line, that the next job may start.
func endStartup() { fmt.Println() }

// runInChild runs this program again for the job alone.
func (j job) runInChild(ctx context.Context) line {
	starting.Lock()
	started := sync.OnceFunc(starting.Unlock)
	defer started()
	begun := time.Now()
	output, err := j.childOutput(ctx, started)
	l := line{Case: j.name, Pair: j.pair}
	if unreadable := json.Unmarshal(output, &l); unreadable != nil {
		l.OK = false
		l.Error = fmt.Sprint("the case printed no line: ", errors.Join(err, unreadable))
	}
	l.Seconds = int(time.Since(begun).Seconds())
	return l
}

func (j job) childOutput(ctx context.Context, started func()) ([]byte, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	// Later flags override earlier ones.
	arguments := append(slices.Clone(os.Args[1:]), "-child", "-case", j.name, "-pair", j.pair)
	command := exec.CommandContext(ctx, self, arguments...)
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
	var explanation tail
	command.Stderr = &explanation
	stdout, err := command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	printed := bufio.NewReader(stdout)
	printed.Peek(1) // the line of endStartup, or the end of a child that failed before it
	started()
	output, err := io.ReadAll(printed)
	err = errors.Join(err, command.Wait())
	fmt.Fprint(os.Stderr, explanation.String()) // in one piece, since other jobs write too
	return output, err
}
