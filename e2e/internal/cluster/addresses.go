//go:build linux

package cluster

// Addresses returns the cluster's domain, and the WebSocket URL of each node.
func (all Machines) Addresses() (string, []string) {
	var urls []string
	for _, m := range all {
		urls = append(urls, "ws://"+m.IP+httpPort+"/ws")
	}
	return domain, urls
}
