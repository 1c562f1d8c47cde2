package process

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// RSS returns the resident memory in bytes. Like PeakRSS and CPU, it needs Linux.
func (p *Process) RSS() (int64, error) { return p.memory("VmRSS:") }

// PeakRSS returns the highest resident memory so far, as the kernel recorded it.
func (p *Process) PeakRSS() (int64, error) { return p.memory("VmHWM:") }

// BytesRead returns what the process has read from sockets and files.
func (p *Process) BytesRead() (int64, error) { return p.number("io", "rchar:") }

func (p *Process) memory(field string) (int64, error) {
	kib, err := p.number("status", field)
	return kib << 10, err
}

func (p *Process) number(file, field string) (n int64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.PID(), file))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), field)
	_, err = fmt.Sscan(rest, &n)
	return n, err
}

// CPU returns the user and system time so far, in steps of 10 ms.
func (p *Process) CPU() (total time.Duration, err error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.PID()))
	if err != nil {
		return 0, err
	}
	_, afterName, _ := strings.Cut(string(stat), ") ")
	for _, field := range strings.Fields(afterName)[11:13] {
		ticks, err := strconv.Atoi(field)
		if err != nil {
			return 0, err
		}
		total += time.Duration(ticks) * 10 * time.Millisecond
	}
	return total, nil
}
