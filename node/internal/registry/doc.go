// Package registry implements the Domain Registry. It records which runtime owns a name, decides who may register one,
// and expires entries (docs/internals/protocol.md, Registry). The code calls a name an entity.
//
// A [Registry] keeps its entries in an engine.Engine and has no lock for them: every write goes through Engine.Change.
// In a cluster, each node also runs a [Reconciler], which receives the changes of all nodes.
//
// expiry.mu guards the expiry deadlines. It may be taken inside Engine.Change, so it is never held during a call to
// the engine. Reconciler.mu guards the set of runtimes that are waiting for a check.
package registry
