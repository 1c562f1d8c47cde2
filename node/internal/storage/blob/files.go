package blob

import "context"

// Files describes how a stream is laid out on disk. NATS appends messages to files of FileSize. It frees a deleted
// message only by rewriting its file, which it does once less than half of the file is live, and never for the last
// file.
//
// For a replicated stream, Size and List describe the copy that takes the most space.
type Files interface {
	// Size returns the bytes of all files.
	Size(ctx context.Context) (int64, error)
	// List returns the files of the copy that Size has last measured, in their order.
	List(ctx context.Context) ([]File, error)
	// ListCopies returns the files of each copy that is up to date, by a name that stays the same, and how many copies
	// there should be.
	ListCopies(ctx context.Context) (copies map[string][]File, total int, err error)
	// Overhead returns the bytes that a file has for each message, beside the message.
	Overhead() int
	// Replicated reports whether there are other copies, whose files may begin at other messages.
	Replicated() bool
}

// FileSize is the most that a file holds.
const FileSize = 4 << 20

// MarkerSize is what NATS appends to the last file for each deletion.
const MarkerSize = 30

// A File holds the messages between two sequences, both included, and markers of deletions.
type File struct {
	First, Last  uint64 // 0 if it has only markers
	Size         int64
	MessageBytes int64 // with their overhead, deleted or not
}
