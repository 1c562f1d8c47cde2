package conservationtest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

const namespaceVariable = "HYROUTE_TEST_NAMESPACE"

// TestSmallDisk gives each node a file system of its own, and fills it. Mounting one needs a private namespace, so the
// test runs itself again in one.
func TestSmallDisk(t *testing.T) {
	tier.Integration(t)
	if os.Getenv(namespaceVariable) != "" {
		playAll(t, seedsPerNode, mountDisk)
		t.Run("deleted logs", func(t *testing.T) { deletingFreesTheDisk(t, mountDisk) })
		return
	}
	child := exec.CommandContext(t.Context(), os.Args[0], append(os.Args[1:], "-test.v", "-test.run=^TestSmallDisk$")...)
	child.Env = append(os.Environ(), namespaceVariable+"=1")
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
	t.Logf("%s", output)
}

func mountDisk(t *testing.T, size int) string {
	folder := t.TempDir()
	if err := syscall.Mount("tmpfs", folder, "tmpfs", 0, fmt.Sprint("size=", size)); err != nil {
		tier.Unsupported(t, "cannot mount a tmpfs: %v", err)
	}
	t.Cleanup(func() { must(0, syscall.Unmount(folder, syscall.MNT_DETACH)) })
	return folder
}
