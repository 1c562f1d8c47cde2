package pemfile

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/internal/textfile"
)

// A File holds the readable blocks of a PEM file, and says what is wrong with the others.
type File struct {
	Name   string
	Blocks []Block
	Faults []string // each starts with the file's name
}

// A Block is the decoded text between a BEGIN line and its END line.
type Block struct {
	Type  string
	Bytes []byte
	Place string // the file's name and the line of BEGIN

	encrypted bool
}

// Read reads and parses a file.
func Read(name string) (*File, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return Parse(name, data), nil
}

var (
	comment = regexp.MustCompile(`(?m)^[ \t]*#.*`)
	marker  = regexp.MustCompile(`-----[A-Z]|[A-Z]-----|BEGIN [A-Z]`)
)

// Parse finds the blocks in data. Other text may stand between them, and a line that starts with # is a comment.
func Parse(name string, data []byte) *File {
	f := &File{Name: name}
	text, err := textfile.Decode(data)
	if err != nil {
		f.addFault(name, "%v", err)
	}
	text = comment.ReplaceAll(text, nil)
	place := func(offset int) string {
		return fmt.Sprintf("%s: line %d", name, 1+bytes.Count(text[:offset], []byte("\n")))
	}
	for done := 0; done < len(text); {
		block, rest := pem.Decode(text[done:])
		begin, end := len(text), len(text)
		if block != nil {
			end -= len(rest)
			begin = bytes.LastIndex(text[:end], []byte("-----BEGIN "))
			encrypted := strings.HasPrefix(block.Type, "ENCRYPTED") || block.Headers["DEK-Info"] != ""
			f.Blocks = append(f.Blocks, Block{block.Type, block.Bytes, place(begin), encrypted})
		}
		if skipped := marker.FindIndex(text[done:max(done, begin)]); skipped != nil {
			f.addFault(place(done+skipped[0]), "the block is cut off, indented or damaged")
		}
		done = end
	}
	return f
}

func (f *File) addFault(place, format string, args ...any) {
	f.Faults = append(f.Faults, place+": "+fmt.Sprintf(format, args...))
}

// Lacks returns the error for a file that has no usable block of the wanted kind, such as "a certificate".
func (f *File) Lacks(wanted string) error {
	if len(f.Faults) > 0 {
		return errors.New(strings.Join(f.Faults, "; "))
	}
	if len(f.Blocks) == 0 {
		return fmt.Errorf("%s is not a PEM file: expected %s after a -----BEGIN line", f.Name, wanted)
	}
	var types []string
	for _, block := range f.Blocks {
		types = append(types, block.Type)
	}
	return fmt.Errorf("%s: expected %s, found %s", f.Name, wanted, strings.Join(slices.Compact(types), ", "))
}
