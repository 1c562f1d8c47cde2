package oserror

import (
	"net"
	"os"
	"syscall"
	"testing"
)

func TestATakenPortIsRecognised(t *testing.T) {
	first, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	_, err = net.Listen("tcp", first.Addr().String())
	if !IsAddressInUse(err) || IsDiskFull(err) || IsAddressInUse(nil) {
		t.Errorf("the error is %v", err)
	}
}

func TestWindowsNumbersApplyOnlyThere(t *testing.T) {
	for number, want := range map[syscall.Errno]syscall.Errno{
		39: syscall.ENOSPC, 112: syscall.ENOSPC, 1295: syscall.EDQUOT, 10048: syscall.EADDRINUSE,
	} {
		err := os.NewSyscallError("call", number)
		if portable(err, "windows") != want || portable(err, "linux") != number {
			t.Errorf("error %d is misread", uintptr(number))
		}
	}
}
