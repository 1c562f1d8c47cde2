package diskspace

// Of returns the bytes available to an unprivileged user on the file system that contains dir, and the total size of
// that file system. ok is false if they cannot be determined.
func Of(dir string) (free, total int64, ok bool) { return measure(dir) }
