package budget

// AllowOverdraft lets clients reserve memory on a node that is already over its limit, as after loading a backlog under
// a lower limit. Clients need memory to consume that backlog, so reservations are treated as if only 65% of the limit
// were in use. That leaves room for new clients even when deliveries in flight take their maximum of one eighth. The
// overdraft does not apply to Messages and Retained, and shrinks as the backlog does.
func (b *Budget) AllowOverdraft() {
	if b != nil {
		b.overdraft.Store(b.excess())
	}
}

// InOverdraft reports whether any of the overdraft remains.
func (b *Budget) InOverdraft() bool { return b != nil && b.remainingOverdraft() > 0 }

// ExtendOverdraft raises the overdraft by n bytes that were charged for the backlog, so that the memory available to
// clients stays the same. It does nothing while at most 65% of the limit is in use.
func (b *Budget) ExtendOverdraft(n int) {
	if b != nil && b.excess() > 0 {
		b.overdraft.Add(int64(n))
	}
}

// excess returns the bytes in use above 65% of the limit.
func (b *Budget) excess() int64 { return max(b.Used()-b.Limit()/100*65, 0) }

// remainingOverdraft lowers the overdraft to at most the current excess, and returns it.
func (b *Budget) remainingOverdraft() int64 {
	granted := b.overdraft.Load()
	if granted == 0 {
		return 0
	}
	remaining := min(granted, b.excess())
	b.overdraft.CompareAndSwap(granted, remaining)
	return remaining
}
