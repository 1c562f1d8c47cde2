// Package diskspace reports the free and total space of file systems.
package diskspace
