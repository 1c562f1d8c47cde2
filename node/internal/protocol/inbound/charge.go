package inbound

import (
	"io"

	"github.com/hyroute/hyroute/node/budget"
)

// uncharged is the number of bytes of a frame that need no budget, so that logins and acknowledgements work when the
// budget is exhausted.
const uncharged = 16 << 10

// Charge is the budget held for one frame or packet. The zero value is unlimited.
type Charge struct {
	Account *budget.Account
	size    int
}

// Grow accounts for n more bytes.
func (c *Charge) Grow(n int) error {
	if due := min(n, c.size+n-uncharged); due > 0 {
		if err := c.Account.Reserve(due); err != nil {
			return err
		}
	}
	c.size += n
	return nil
}

// Release returns all reserved bytes to the account. The Charge can then be used again.
func (c *Charge) Release() {
	if c.size > uncharged {
		c.Account.Release(c.size - uncharged)
	}
	c.size = 0
}

// ReadFull reads size bytes. The buffer grows as they arrive, so announcing a length takes no memory. If the budget
// refuses, ReadFull returns the bytes read so far with the error.
func (c *Charge) ReadFull(r io.Reader, size int) (data []byte, err error) {
	for len(data) < size {
		next := min(size, max(uncharged, 8*len(data)))
		if err := c.Grow(next - len(data)); err != nil {
			return data, err
		}
		grown := make([]byte, next)
		if _, err := io.ReadFull(r, grown[copy(grown, data):]); err != nil {
			return nil, err
		}
		data = grown
	}
	return data, nil
}
