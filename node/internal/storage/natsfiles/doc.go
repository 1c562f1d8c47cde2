// Package natsfiles checks the files of an embedded NATS server, and removes damage from them
// (docs/internals/damage.md).
//
// NATS cannot be left to do that: at a bad record it cuts off the rest of the file, and goes on as if those messages
// had been deleted. This package therefore reads the files itself, before NATS does and while NATS runs.
//
// Folder checks and repairs a data folder, and Guard checks single files just before NATS reads them. The package
// starts no goroutines. The caller must stop NATS before a repair, and use neither unless KnowsVersion is true.
package natsfiles
