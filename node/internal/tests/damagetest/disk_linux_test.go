package damagetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// A disk is a file system in a loop image.
type disk struct {
	t          *testing.T
	image, dir string
	fileSystem string
	mounted    bool
}

// newDisk mounts a new file system at dir. It skips the test if this machine cannot.
func newDisk(t *testing.T, fileSystem, dir string) *disk {
	if os.Geteuid() != 0 {
		tier.Unsupported(t, "power cuts need root, to mount loop images")
	}
	d := &disk{t: t, fileSystem: fileSystem, image: dir + ".img", dir: dir}
	testbed.Check(t, os.WriteFile(d.image, nil, 0o600))
	testbed.Check(t, os.Truncate(d.image, 3<<30))
	for _, args := range [][]string{{"mkfs." + fileSystem, "-q", d.image}, {"mount", "-o", "loop", d.image, dir}} {
		if output, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			tier.Unsupported(t, "power cuts need loop devices and %s: %s: %v %s", fileSystem, args[0], err, output)
		}
	}
	d.mounted = true
	t.Cleanup(func() {
		if d.mounted {
			testbed.Check(t, unix.Unmount(dir, unix.MNT_DETACH)) // also frees the loop device
		}
	})
	return d
}

// cutPower makes the file system drop all that it has not written to the image.
func (d *disk) cutPower() {
	const shutDown, noLogFlush = 0x8004587D, 2 // the same for ext4 and XFS
	var own, parent unix.Stat_t
	root, err := os.Open(d.dir)
	testbed.Check(d.t, err)
	defer root.Close()
	testbed.Check(d.t, unix.Fstat(int(root.Fd()), &own))
	testbed.Check(d.t, unix.Stat(filepath.Dir(d.dir), &parent))
	if own.Dev == parent.Dev {
		d.t.Fatal("the image is not mounted, and the machine's own file system must not be shut down")
	}
	testbed.Check(d.t, unix.IoctlSetPointerInt(int(root.Fd()), shutDown, noLogFlush))
	if os.WriteFile(filepath.Join(d.dir, "probe"), nil, 0o600) == nil {
		d.t.Fatal("the file system still works")
	}
}

// remount uses a new loop device. A mount namespace that another process has made meanwhile keeps the stopped file
// system alive, and `mount -o loop` would return that one, on which every call fails with EIO.
func (d *disk) remount() {
	eventually(d.t, "the image is unmounted", func() bool { return unix.Unmount(d.dir, 0) == nil })
	d.mounted = false
	device := d.run("losetup", "--find", "--show", d.image)
	defer d.run("losetup", "--detach", device) // takes effect at the unmount
	options := "defaults"
	if d.fileSystem == "xfs" {
		options = "nouuid" // the stopped file system may still hold the UUID
	}
	d.run("mount", "-o", options, device, d.dir)
	d.mounted = true
}

// run returns the output of a command that must succeed.
func (d *disk) run(name string, args ...string) string {
	output, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		d.t.Fatalf("%s: %v %s", name, err, output)
	}
	return strings.TrimSpace(string(output))
}
