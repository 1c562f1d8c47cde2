package host

import "github.com/hyroute/hyroute/host/internal/savefolder"

// A SaveFolder stores incoming streams as files, under sanitized names. It never writes outside its directory or
// replaces an existing file, and a file gets its name only when it is complete.
//
// The received part of an interrupted transfer stays in a hidden file. When the same user offers the same file again,
// even after a restart of either end, the two ends compare hashes and only the rest is sent. A partial file is deleted
// when its stream's Cancel is called, after a week without use, or when another file needs its space on a full disk.
type SaveFolder struct{ folder *savefolder.Folder }

// OpenSaveFolder creates the folder if necessary, and checks that it is writable.
func OpenSaveFolder(dir string) (*SaveFolder, error) {
	folder, err := savefolder.Open(dir)
	if err != nil {
		return nil, err
	}
	return &SaveFolder{folder}, nil
}

// Save reads a stream into a new file, and adds a number to the file's name if the name is taken. After a failure, size
// is the number of bytes kept for the next attempt. A file that cannot fit is refused with syscall.ENOSPC before any of
// it is sent. Errors name no local paths, so a handler may return them to the sender.
func (f *SaveFolder) Save(s *IncomingStream) (path string, size int64, err error) {
	return f.folder.Save(s.stream, s, func(bytes int64) {
		s.Resumed = bytes
		s.read.Store(bytes)
		if s.Progress != nil {
			s.Progress(bytes, s.Size)
		}
	})
}

// Close waits for running calls of Save, so close the runtime first.
func (f *SaveFolder) Close() error { return f.folder.Close() }
