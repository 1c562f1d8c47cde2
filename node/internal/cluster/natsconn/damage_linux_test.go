package natsconn

import (
	"errors"
	"os"
	"syscall"
	"testing"
)

// The limit applies to the whole process, so this test must not run in parallel.
func TestAServerDoesNotStartWithFewDescriptors(t *testing.T) {
	dir, _ := newStoredValue(t)
	var usual syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &usual); err != nil {
		t.Fatal(err)
	}
	next := must(os.Open(os.DevNull)) // gets the lowest free descriptor
	defer next.Close()
	low := syscall.Rlimit{Cur: uint64(next.Fd()) + startDescriptors/4, Max: usual.Max}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &low); err != nil {
		t.Fatal(err)
	}
	_, refusal := Embedded{Dir: dir}.Start()
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &usual); err != nil {
		t.Fatal(err)
	}
	if !errors.Is(refusal, syscall.EMFILE) {
		t.Fatalf("the error is %v", refusal)
	}
	s := must(Embedded{Dir: dir}.Start())
	defer s.Close()
	if stats := s.Files().Stats(); stats.Repairs > 0 {
		t.Errorf("%+v", stats)
	}
}
