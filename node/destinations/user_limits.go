package destinations

import "fmt"

// UserLimits are a user's own limits, for all its connections together. One that is not 0 replaces that of both
// Limits.PerConnection and Limits.PerUser.
type UserLimits struct {
	Connections       int `yaml:"connections"`
	Subscriptions     int `yaml:"subscriptions"`
	MessagesPerSecond int `yaml:"messagesPerSecond"`
	BytesPerSecond    int `yaml:"bytesPerSecond" unit:"bytes"`
}

var userLimitKeys = []string{"connections", "subscriptions", "messagesPerSecond", "bytesPerSecond"}

// Get returns the limit with a key of the configuration.
func (l UserLimits) Get(key string) int {
	switch key {
	case "connections":
		return l.Connections
	case "subscriptions":
		return l.Subscriptions
	case "messagesPerSecond":
		return l.MessagesPerSecond
	case "bytesPerSecond":
		return l.BytesPerSecond
	}
	return 0
}

// Max returns the higher of each two limits.
func (l UserLimits) Max(other UserLimits) UserLimits {
	return UserLimits{
		max(l.Connections, other.Connections), max(l.Subscriptions, other.Subscriptions),
		max(l.MessagesPerSecond, other.MessagesPerSecond), max(l.BytesPerSecond, other.BytesPerSecond),
	}
}

func (c *Config) checkUserLimits() error {
	check := func(list string, i int, l UserLimits) error {
		for _, key := range userLimitKeys {
			if err := c.checkPositive(fmt.Sprintf("%s[%d].limits.%s", list, i, key), l.Get(key)); err != nil {
				return err
			}
		}
		return nil
	}
	for i, u := range c.Users {
		if err := check("users", i, u.Limits); err != nil {
			return err
		}
	}
	for i, g := range c.Auth.Grants {
		if err := check("auth.grants", i, g.Limits); err != nil {
			return err
		}
	}
	return nil
}
