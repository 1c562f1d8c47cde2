//go:build amd64 || arm64

package damagetest

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// A systemCall is a kind of call that a node makes on its data folder.
type systemCall struct {
	name   string
	number uint32
	target targetKind
}

// A targetKind says how a call's first arguments name its file.
type targetKind int

const (
	byDescriptor targetKind = iota
	byPath
	byDirectoryAndPath
)

var systemCalls = []systemCall{
	{"fsync", unix.SYS_FSYNC, byDescriptor},
	{"open", unix.SYS_OPENAT, byDirectoryAndPath},
	{"close", unix.SYS_CLOSE, byDescriptor},
	{"read", unix.SYS_READ, byDescriptor},
	{"pread", unix.SYS_PREAD64, byDescriptor},
	{"write", unix.SYS_WRITE, byDescriptor},
	{"pwrite", unix.SYS_PWRITE64, byDescriptor},
	{"lseek", unix.SYS_LSEEK, byDescriptor},
	{"ftruncate", unix.SYS_FTRUNCATE, byDescriptor},
	{"rename", unix.SYS_RENAMEAT, byDirectoryAndPath},
	{"link", unix.SYS_LINKAT, byDirectoryAndPath},
	{"unlink", unix.SYS_UNLINKAT, byDirectoryAndPath},
	{"mkdir", unix.SYS_MKDIRAT, byDirectoryAndPath},
	{"chmod", unix.SYS_FCHMODAT, byDirectoryAndPath},
	{"stat", unix.SYS_NEWFSTATAT, byDirectoryAndPath},
	{"fstat", unix.SYS_FSTAT, byDescriptor},
	{"statfs", unix.SYS_STATFS, byPath},
	{"getdents", unix.SYS_GETDENTS64, byDescriptor},
	{"flock", unix.SYS_FLOCK, byDescriptor},
}

// interceptArgument makes the test binary install the filter, and then become the command that follows.
const interceptArgument = "-intercept"

// The filter is installed in init, which runs on the main thread: only that one ends with its parent.
func init() {
	if len(os.Args) < 4 || os.Args[1] != interceptArgument {
		return
	}
	if err := runFiltered(os.Args[2], strings.Split(os.Args[3], ","), os.Args[4:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// runFiltered sends the listener of a new filter to the socket, and executes the command, if there is one.
func runFiltered(socket string, names, command []string) error {
	sender, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	listener, err := installFilter(names)
	if err != nil {
		return fmt.Errorf("seccomp: %w", err)
	}
	err = unix.Sendmsg(sender, []byte{0}, unix.UnixRights(listener), &unix.SockaddrUnix{Name: socket}, 0)
	if err != nil || len(command) == 0 {
		return err
	}
	return unix.Exec(command[0], command, os.Environ())
}

// installFilter makes this thread's calls with those names wait for an answer through the returned descriptor. As with
// a real disk, only a fatal signal ends the wait.
func installFilter(names []string) (listener int, err error) {
	unnamed := func(c systemCall) bool { return !slices.Contains(names, c.name) }
	calls := slices.DeleteFunc(slices.Clone(systemCalls), unnamed)
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // the call's number
	for i, call := range calls {
		toLast := uint8(len(calls) - i)
		filter = append(filter, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: call.number, Jt: toLast})
	}
	filter = append(filter,
		unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF})
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, err
	}
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	result, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags,
		uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	return int(result), nil
}

// A notification is the kernel's seccomp_notif.
type notification struct {
	id            uint64
	thread, _     uint32
	number, _     uint32
	_             uint64
	first, second uint64
	_             [4]uint64
}

// A response is the kernel's seccomp_notif_resp.
type response struct {
	id    uint64
	_     int64
	errno int32 // negative
	flags uint32
}

// A decider gets a call's name, and its file's path within the data folder. It returns the error that the call gets,
// or 0 to run it. If hold is not nil, the call first waits until that is closed.
type decider func(call, path string) (errno unix.Errno, hold <-chan struct{})

// An interceptor answers the system calls of one node. Those on other files than its data folder's always run.
type interceptor struct {
	folder string
	decide decider
}

// intercept lets decide answer the named calls in the node's later runs. It skips the test if this machine cannot.
func intercept(t *testing.T, n *node, names []string, decide decider) {
	dir, err := os.MkdirTemp("", "calls") // the path of a socket must be short
	testbed.Check(t, err)
	socket := filepath.Join(dir, "socket")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket})
	testbed.Check(t, err)
	parent, err := filepath.EvalSymlinks(filepath.Dir(n.data))
	testbed.Check(t, err)
	if parent != filepath.Dir(n.data) {
		tier.Unsupported(t, "the sweep of system calls needs a TMPDIR without symbolic links")
	}
	var group sync.WaitGroup
	group.Go(func() { interceptor{n.data, decide}.accept(conn, &group) })
	t.Cleanup(func() {
		n.stop(true)
		conn.Close()
		group.Wait()
		os.RemoveAll(dir)
	})
	self, err := os.Executable()
	testbed.Check(t, err)
	args := []string{self, interceptArgument, socket, strings.Join(names, ",")}
	if output, err := exec.Command(self, args[1:]...).CombinedOutput(); err != nil {
		tier.Unsupported(t, "this sweep needs seccomp notifications, as in Linux 5.19: %v %s", err, output)
	}
	n.Args = append(args, n.Args...)
}

// accept serves the listener of each process, until conn is closed.
func (i interceptor) accept(conn *net.UnixConn, group *sync.WaitGroup) {
	for {
		control := make([]byte, unix.CmsgSpace(4))
		_, size, _, _, err := conn.ReadMsgUnix(make([]byte, 1), control)
		if err != nil {
			return
		}
		messages, err := unix.ParseSocketControlMessage(control[:size])
		if err != nil {
			panic(err)
		}
		listeners, err := unix.ParseUnixRights(&messages[0])
		if err != nil {
			panic(err)
		}
		group.Go(func() { i.serve(listeners[0]) })
	}
}

// serve answers calls until their process has ended.
func (i interceptor) serve(listener int) {
	defer unix.Close(listener)
	var held sync.WaitGroup
	defer held.Wait()
	// This only makes each call cheaper, from Linux 6.6 on.
	_ = unix.IoctlSetInt(listener, unix.SECCOMP_IOCTL_NOTIF_SET_FLAGS, unix.SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP)
	for awaitCall(listener) {
		var call notification
		errno := ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&call))
		if errno != 0 {
			continue // a signal has interrupted the call, which then comes again
		}
		errno, hold := i.judge(call)
		if hold == nil {
			respond(listener, call, errno)
			continue
		}
		held.Go(func() {
			<-hold
			respond(listener, call, errno)
		})
	}
}

// awaitCall returns false when the process has ended.
func awaitCall(listener int) bool {
	for {
		events := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		_, err := unix.Poll(events, -1)
		if !errors.Is(err, unix.EINTR) && events[0].Revents != unix.POLLERR { // a signal can cause either
			return events[0].Revents&unix.POLLIN != 0
		}
	}
}

func (i interceptor) judge(call notification) (unix.Errno, <-chan struct{}) {
	kind := systemCalls[slices.IndexFunc(systemCalls, func(c systemCall) bool { return c.number == call.number })]
	path, err := filepath.Rel(i.folder, call.path(kind.target))
	if err != nil || !filepath.IsLocal(path) {
		return 0, nil
	}
	return i.decide(kind.name, path)
}

func respond(listener int, call notification, errno unix.Errno) {
	answer := response{id: call.id, errno: -int32(errno)}
	if errno == 0 {
		answer.flags = unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE
	}
	result := unix.EINTR
	for result == unix.EINTR { // any other error means that the process was killed
		result = ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&answer))
	}
}

func ioctl(descriptor int, request uintptr, argument unsafe.Pointer) unix.Errno {
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(descriptor), request, uintptr(argument))
	return errno
}

// path returns the file of a call. It is not absolute if the call has none.
func (n notification) path(target targetKind) string {
	switch target {
	case byDescriptor:
		return n.descriptorPath(n.first)
	case byPath:
		return n.text(n.first)
	}
	path := n.text(n.second)
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(n.descriptorPath(n.first), path)
}

func (n notification) descriptorPath(descriptor uint64) string {
	path, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", n.thread, int32(descriptor)))
	return strings.TrimSuffix(path, " (deleted)")
}

// text reads a string from the caller's memory.
func (n notification) text(address uint64) string {
	buffer := make([]byte, unix.PathMax)
	local := []unix.Iovec{{Base: &buffer[0], Len: unix.PathMax}}
	remote := []unix.RemoteIovec{{Base: uintptr(address), Len: unix.PathMax}}
	_, _ = unix.ProcessVMReadv(int(n.thread), local, remote, 0) // an error leaves the text empty
	text, _, _ := bytes.Cut(buffer, []byte{0})
	return string(text)
}
