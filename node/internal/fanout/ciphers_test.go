package fanout

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/testbed"
)

func TestACipherIsKeptForItsKeyUntilItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cache cipherCache
		key := make([]byte, feedwire.KeySize) // reused, as a bundle's memory may be
		get := func(fill byte) *feedwire.Cipher {
			cache.Lock()
			defer cache.Unlock()
			copy(key, bytes.Repeat([]byte{fill}, len(key)))
			cipher, err := cache.get(key)
			testbed.Check(t, err)
			return cipher
		}
		var earlier *feedwire.Cipher
		for range 3 {
			first := get(1)
			if first == earlier {
				t.Fatal("a cipher has outlived its time")
			}
			if get(2) == first || get(1) != first {
				t.Fatal("the keys do not have one cipher each")
			}
			earlier = first
			time.Sleep(cipherLifetime)
			synctest.Wait()
		}
	})
}
