package stubs

import (
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	changePoll = 2 * time.Second
	clockJump  = 3 * time.Second
)

// watchChanges calls changed when the wall clock jumps, as it does after system sleep, or when the local IP addresses
// change. It returns when stop is closed.
func watchChanges(stop <-chan struct{}, addresses func() string, changed func()) {
	ticker := time.NewTicker(changePoll)
	defer ticker.Stop()
	// Round strips the monotonic reading, which stands still during sleep.
	last := time.Now().Round(0)
	known := addresses()
	for {
		select {
		case <-ticker.C:
		case <-stop:
			return
		}
		now := time.Now().Round(0)
		current := addresses()
		if (now.Sub(last)-changePoll).Abs() > clockJump || current != known {
			changed()
		}
		last = now
		known = current
	}
}

// addressCache lets all stubs of a process share one system call.
var addressCache struct {
	sync.Mutex
	at   time.Time
	list string
}

// localAddresses returns this computer's routable IP addresses as one sorted string. The result is empty if the
// operating system does not provide them.
func localAddresses() string {
	addressCache.Lock()
	defer addressCache.Unlock()
	if time.Since(addressCache.at).Abs() < changePoll/2 {
		return addressCache.list
	}
	var list []string
	addresses, _ := net.InterfaceAddrs()
	for _, a := range addresses {
		if network, ok := a.(*net.IPNet); ok && network.IP.IsGlobalUnicast() {
			list = append(list, network.IP.String())
		}
	}
	slices.Sort(list)
	addressCache.at, addressCache.list = time.Now(), strings.Join(list, " ")
	return addressCache.list
}
