// Package names interns strings as small numbers, so that data about very many strings can be kept in flat arrays. A
// Table contains almost no pointers, so the garbage collector has little to scan. It grows in small steps (extendible
// hashing), so no call has to rehash all strings. A Table is not safe for concurrent use.
package names
