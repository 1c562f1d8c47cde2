package server

// unreachable counts the nodes that this one should reach and does not. With external NATS, nodes may come and go, so
// one that has stopped does not count.
func (s *Server) unreachable() int {
	stats := s.member.Stats()
	if s.config.Cluster != nil {
		return max(0, clusterSize-stats.Nodes)
	}
	return stats.Unreachable
}
