// Package lag notices when a node could not hear its clients in time, because it was paused, overloaded or cut off, or
// had yet to dial them. Their silence in that time is no evidence against them.
package lag
