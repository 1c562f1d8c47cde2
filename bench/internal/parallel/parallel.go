// Package parallel runs many like steps, such as the arrivals of clients, a few at a time.
package parallel

import (
	"sync"
	"sync/atomic"
)

// Workers is how many steps run at once.
const Workers = 64

// Each calls work for each number below count, until one call fails.
func Each(count int, work func(int) error) error {
	var next atomic.Int64
	var failure atomic.Pointer[error]
	var group sync.WaitGroup
	for range Workers {
		group.Go(func() {
			for failure.Load() == nil {
				i := int(next.Add(1)) - 1
				if i >= count {
					return
				}
				if err := work(i); err != nil {
					failure.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	group.Wait()
	if err := failure.Load(); err != nil {
		return *err
	}
	return nil
}
