package destinations

import (
	"strings"

	"github.com/hyroute/hyroute/runtime/address"
)

// Worker is an edge worker whose objects the node connects on demand (docs/cloudflare.md).
type Worker struct {
	Names      []string `yaml:"names"` // bare names, or prefixes such as room-*
	URL        string   `yaml:"url"`
	Secret     string   `yaml:"secret"`     // shared with the worker, at least 32 bytes
	User       string   `yaml:"user"`       // the user that its objects log in as; empty: no user
	MaxObjects int      `yaml:"maxObjects"` // connected to one node at a time; default 10,000
}

// Workers is the workers section of the configuration.
type Workers []Worker

// Find returns the worker of a name, or nil. An exact name wins over prefixes, and a longer prefix over a shorter one.
func (all Workers) Find(name string) *Worker {
	if address.IsRuntimeID(name) { // such a name belongs to the runtime with that key
		return nil
	}
	var found *Worker
	longest := -1
	for i := range all {
		for _, pattern := range all[i].Names {
			prefix, wild := strings.CutSuffix(pattern, "*")
			if !wild && pattern == name {
				return &all[i]
			}
			if wild && len(prefix) > longest && strings.HasPrefix(name, prefix) {
				found = &all[i]
				longest = len(prefix)
			}
		}
	}
	return found
}
