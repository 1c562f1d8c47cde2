package auth

// BulkRelay returns how many bytes of bulk data per second the client may relay although it has a direct path. The
// result never exceeds a byte rate limit, because that limit would refuse the frames.
func (l *Login) BulkRelay() int {
	limits := &l.auth.rules.Load().limits
	rate := limits.BulkRelay
	for _, limit := range []int{limits.PerConnection.BytesPerSecond, limits.PerUser.BytesPerSecond} {
		if limit > 0 {
			rate = min(rate, limit)
		}
	}
	return rate
}
