// Package random is the core's only source of randomness. The host seeds the Source, and its state is part of the
// snapshot, so equal events produce equal effects. A Source is not safe for concurrent use.
package random
