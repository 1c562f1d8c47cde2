// Package savefolder stores streams as files, and keeps the received part of an interrupted stream so that it can be
// resumed (docs/internals/stored-formats.md#partial-files).
//
// A Folder writes each stream to a hidden partial file, and gives the file its final name once it is complete. File
// locks keep other processes from using or deleting a partial file. Within a Folder, Folder.mu guards the table of
// which stream writes which partial file. A background goroutine deletes expired partial files.
package savefolder
