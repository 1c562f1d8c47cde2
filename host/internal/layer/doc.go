// Package layer is the boundary between a runtime and the features built on it: rooms, streams and queues. A feature
// implements Layer and uses the runtime only through a Port. web/src/layers/port.ts uses the same names.
//
// "The loop" is the runtime's event loop goroutine. Callbacks that run on it must not block. Each layer guards its own
// state, usually with a Monitor. Close shuts layers down gracefully, by calling Flush and then Leave.
package layer
