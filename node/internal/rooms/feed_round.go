package rooms

// supersede drops an entry that a newer one replaces, unless it belongs to the current round. A round is a backlog
// that needs several packets. The newer entry goes to the end of the queue, to keep its sender's order, so without
// rounds a member that is always behind would never get some keys.
func (f *memberFeed) supersede(old *entry) {
	if old.order > f.roundEnd {
		f.queue.remove(old)
	}
}

// take removes the entries of a packet from the queue. If they lie beyond the current round, the rest is the next one.
func (f *memberFeed) take(count int) []*entry {
	if all := f.queue.entries; count > 0 && all[count-1].order > f.roundEnd {
		f.roundEnd = all[len(all)-1].order
	}
	return f.queue.take(count)
}
