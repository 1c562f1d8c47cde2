package testbed

import (
	"encoding/json"
	"os"
	"os/exec"
	"sync"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/control"
	"github.com/hyroute/hyroute/internal/testbed/remote"
)

// Driver is a process that hosts any number of runtimes of one client library.
type Driver struct {
	Name     string
	Language string // go or js

	*remote.Process
	logs sync.Map // runtime handle to *Log
}

// StartGo runs a driver for the build's Go client.
func (b Build) StartGo(t testing.TB) *Driver {
	t.Helper()
	peer, err := b.CompilePeer()
	if err != nil {
		t.Fatal(err)
	}
	return b.startDriver(t, "go", exec.Command(peer))
}

// StartJS runs a driver for the build's JavaScript client in Node.
func (b Build) StartJS(t testing.TB) *Driver {
	t.Helper()
	driver := Current().Path("internal/testbed/apidriver/driver.mjs")
	return b.startDriver(t, "js", exec.Command("node", "--expose-gc", driver, b.Path("web/dist")))
}

func (b Build) startDriver(t testing.TB, language string, command *exec.Cmd) *Driver {
	t.Helper()
	d := &Driver{Name: b.Name + "-" + language, Language: language}
	var err error
	if d.Process, err = remote.Start(command, d.onEvent, os.Stderr); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Kill)
	return d
}

func (d *Driver) onEvent(text []byte) {
	var event control.Event
	if err := json.Unmarshal(text, &event); err != nil {
		panic(err)
	}
	if log, ok := d.logs.Load(event.Runtime); ok {
		log.(*Log).add(event)
	}
}

// Leaks describes what the process still holds after all its runtimes were closed; it is empty if there is nothing.
func (d *Driver) Leaks(t testing.TB) string {
	t.Helper()
	return d.NewRuntime(t).Try(control.Command{Op: "leaks"}).Error
}
