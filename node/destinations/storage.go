package destinations

import (
	"fmt"

	"github.com/hyroute/hyroute/node/broker"
)

// minDisk leaves room beside the garbage that compaction tolerates.
const minDisk = 4 << 20

func (c *Config) checkStorage() error {
	if c.Limits.PerConnection.Storage != 0 {
		err := configError("CONFIG_LIMIT_INVALID", "limits.perConnection",
			"it has no key storage; use limits.perUser.storage")
		return c.locate(err, "limits.perConnection.storage")
	}
	for i, u := range c.Users {
		if err := c.checkPositive(fmt.Sprintf("users[%d].storage", i), u.Storage); err != nil {
			return err
		}
	}
	if err := c.checkPositive("limits.disk", c.Limits.Disk); err != nil {
		return err
	}
	if disk := c.Limits.Disk; disk > 0 && disk < minDisk {
		err := configError("CONFIG_LIMIT_INVALID", "limits.disk", "it must be at least 4MiB, got %d bytes", disk)
		return c.locate(err, "limits.disk")
	}
	return c.checkPositive("limits.perUser.storage", c.Limits.PerUser.Storage)
}

// checkPositive also refuses a limit that is written as 0, which could mean nothing or no limit.
func (c *Config) checkPositive(path string, limit int) error {
	if limit < 0 || limit == 0 && c.Line(path) > 0 {
		return c.locate(configError("CONFIG_LIMIT_INVALID", path,
			"it must be positive; leave it out for the default"), "%s", path)
	}
	return nil
}

// limitStorage gives the broker the disk quota and the users' storage quotas.
func (rules *rules) limitStorage(b *broker.Memory) {
	b.LimitDisk(int64(rules.limits.Disk))
	fallback := rules.limits.PerUser.Storage
	own := map[string]int{}
	for name, u := range rules.users {
		if u.Storage > 0 {
			own[name] = u.Storage
		}
	}
	b.Admission().Quotas.SetLimit(func(user string) int {
		if bytes, ok := own[user]; ok {
			return bytes
		}
		return fallback
	})
}
