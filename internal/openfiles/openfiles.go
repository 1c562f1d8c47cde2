package openfiles

import "syscall"

// A Limit is how many files a process may have open. 0 means that no limit is known.
type Limit int

// Reserved returns how many descriptors clients may not keep.
func (l Limit) Reserved() int {
	const least, most = 96, 1024 // a cluster member needs about 60
	return int(min(max(l/8, least), most, l/2))
}

// ForClients returns how many descriptors are not reserved.
func (l Limit) ForClients() int { return int(l) - l.Reserved() }

// InReserve reports whether a socket has one of the reserved descriptors. It is false for anything without one.
func (l Limit) InReserve(socket any) bool {
	descriptor, ok := Descriptor(socket)
	return ok && l > 0 && descriptor >= l.ForClients()
}

// Descriptor returns the number of an open socket. On Unix, at least that many files were open when it was created.
func Descriptor(socket any) (number int, ok bool) {
	conn, ok := socket.(syscall.Conn)
	if !ok {
		return 0, false
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, false
	}
	err = raw.Control(func(descriptor uintptr) { number = int(descriptor) })
	return number, err == nil
}
