// Package openfiles keeps the last file descriptors of the process from clients, so that storage can open its files.
//
// The system gives out the lowest free descriptor. So if no client keeps a socket with one of the highest numbers,
// those stay free, whatever else the process has open, and nothing needs counting.
package openfiles
