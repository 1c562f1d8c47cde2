package budget

import "sync"

// An Account tracks one holder's share of a Budget. It is safe for concurrent use. A nil Account is unlimited.
type Account struct {
	budget *Budget
	kind   Kind

	mu     sync.Mutex
	held   int
	closed bool
}

// Account opens an account for one holder, such as a connection.
func (b *Budget) Account(kind Kind) *Account {
	if b == nil {
		return nil
	}
	return &Account{budget: b, kind: kind}
}

// Reserve reserves n bytes, or returns an error that wraps ErrExceeded.
func (a *Account) Reserve(n int) error {
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return nil
	}
	if err := a.budget.Reserve(a.kind, n, a.held); err != nil {
		return err
	}
	a.held += n
	return nil
}

// Release frees n bytes, but no more than the account holds.
func (a *Account) Release(n int) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	n = min(n, a.held)
	a.held -= n
	a.budget.Release(a.kind, n)
}

// Close frees all that the account holds. Later calls count nothing, so work that races with Close cannot leak budget.
func (a *Account) Close() {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.budget.Release(a.kind, a.held)
	a.held = 0
	a.closed = true
}
