package resolver

// Numbers holds the resolver's cache lifetimes and size limits. Times are in milliseconds.
type Numbers struct {
	Found   uint64 // lifetime of an entry that names a runtime
	Absent  uint64 // lifetime of a "not found" entry
	Silent  uint64 // lifetime of an entry if the registry did not answer or the entity is disconnected
	Entries int    // limit on cached registry entries
	Answers int    // limit on cached policy answers from the application
	Nodes   int    // limit on the nodes that only a policy rule allows, and that were not given to New
}

// DefaultNumbers returns the default lifetimes and limits.
func DefaultNumbers() Numbers {
	return Numbers{Found: 5 * 60_000, Absent: 2000, Silent: 5000, Entries: 100_000, Answers: 1000, Nodes: 16}
}
