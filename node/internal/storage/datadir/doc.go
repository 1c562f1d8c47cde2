// Package datadir creates, checks and locks a node's data folder (docs/durability.md).
//
// An open Folder holds an exclusive file lock until Close. Its Manifest names the domain and the cluster member.
package datadir
