// Package endurance_test repeats each feature with names that never recur, and checks that nodes and long-lived
// clients then need no more memory, and no more work for an operation, than after their first rounds.
package endurance_test
