package budget

import (
	"cmp"
	"fmt"
	"io/fs"
	"math/bits"
	"os"
	"path"
	"slices"
	"strings"
)

// addressable32 is the memory that a 32-bit process can count on, however much the computer has. It fits an int.
const addressable32 = 2000 << 20

// noLimit is below the huge number with which cgroup v1 says that there is no limit.
const noLimit = 1 << 62

// Default returns 40% of the memory available to the process, which leaves room for the garbage collector.
// It is 1 GiB on systems other than Linux.
func Default() int64 { return defaultFor(os.DirFS("/")) }

// Available returns the memory of the computer, or the limit of this process's container or cgroup if that is lower.
// It is 0 on systems other than Linux.
func Available() int64 { return availableIn(os.DirFS("/")) }

func defaultFor(root fs.FS) int64 { return cmp.Or(availableIn(root)/5*2, 1<<30) }

func availableIn(root fs.FS) int64 {
	available := scanFile(root, "proc/meminfo", "MemTotal: %d") << 10
	for _, file := range cgroupLimitFiles(root) {
		if limit := scanFile(root, file, "%d"); limit > 0 && limit < noLimit {
			available = min(cmp.Or(available, limit), limit) // a sandbox may hide proc/meminfo
		}
	}
	if bits.UintSize == 32 {
		return min(available, addressable32)
	}
	return available
}

// cgroupLimitFiles lists the files that may limit this process: a container's, and those of its cgroup and ancestors.
func cgroupLimitFiles(root fs.FS) []string {
	v1Group, v2Group := "/", "/"
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // absent without cgroups
	for line := range strings.Lines(string(groups)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3) // the hierarchy, its controllers and the group
		switch {
		case len(fields) < 3:
		case fields[0] == "0":
			v2Group = fields[2]
		case slices.Contains(strings.Split(fields[1], ","), "memory"):
			v1Group = fields[2]
		}
	}
	return slices.Concat(
		withAncestors("sys/fs/cgroup/memory", v1Group, "memory.limit_in_bytes"),
		withAncestors("sys/fs/cgroup", v2Group, "memory.max"),
		withAncestors("sys/fs/cgroup", v2Group, "memory.high"), // beyond it, the kernel throttles the process
	)
}

// withAncestors returns the paths of a file in a cgroup and in each of its ancestors.
func withAncestors(mount, group, file string) []string {
	files := []string{path.Join(mount, file)}
	for ; len(group) > 1; group = path.Dir(group) {
		files = append(files, path.Join(mount, group, file))
	}
	return files
}

// scanFile returns the number at the start of a file, or 0 if there is none.
func scanFile(root fs.FS, name, format string) (n int64) {
	text, err := fs.ReadFile(root, name)
	if err != nil {
		return 0
	}
	if _, err := fmt.Sscanf(string(text), format, &n); err != nil {
		return 0
	}
	return n
}
