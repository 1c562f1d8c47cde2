package pemfile

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/hyroute/hyroute/internal/textfile"
)

// A File holds the readable blocks of a PEM file, and says what is wrong with the others.
type File struct {
	Name   string
	Blocks []Block
	Faults []string // each starts with the file's name and a line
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
	beginMarker = regexp.MustCompile(`-----BEGIN ([^\n-]{1,40})-----`)
	endMarker   = regexp.MustCompile(`-----END ([^\n-]{1,40})-----`)
	comment     = regexp.MustCompile(`(?m)^[ \t]*#.*`)
	header      = regexp.MustCompile(`(?m)^[ \t]*[\w-]+:.*`)
	notBase64   = regexp.MustCompile(`[^A-Za-z0-9+/=\s]`)
	// remnant finds what is left of a block whose BEGIN line is damaged or lost: part of a marker, or the first line of
	// DER in base64.
	remnant = regexp.MustCompile(`(?m)(--|[–—]) ?(BEGIN|END)\b|[A-Z]-----|` +
		`^[ \t]*(-?(BEGIN|END) [A-Z]|-----[BE]|-{1,5}\z|M[A-Za-z0-9+/]{59})`)
)

// Parse finds the blocks in data. Other text may stand between them, and a line that starts with # is a comment.
func Parse(name string, data []byte) *File {
	p := parser{file: &File{Name: name}, text: comment.ReplaceAllString(plainText(data), "")}
	begins := beginMarker.FindAllStringSubmatchIndex(p.text, -1)
	for i, begin := range begins {
		limit := len(p.text)
		if i+1 < len(begins) {
			limit = begins[i+1][0]
		}
		p.readBlock(begin, limit)
	}
	p.skipTo(len(p.text))
	return p.file
}

// plainText removes the traces of encodings and of web pages. PEM is ASCII, so dropping zero bytes decodes UTF-16 even
// where cat or >> has joined files of different encodings.
func plainText(data []byte) string {
	for _, unwanted := range []string{"\x00", "\xff\xfe", "\xfe\xff", "\ufeff", "\u200b"} {
		data = bytes.ReplaceAll(data, []byte(unwanted), nil)
	}
	return strings.Map(func(r rune) rune {
		if r != '\n' && unicode.IsSpace(r) {
			return ' '
		}
		return r
	}, string(textfile.Decode(data)))
}

// A parser moves through the text of one file.
type parser struct {
	file    *File
	text    string
	done    int // the offset up to which text has been read
	counted int // the offset up to which line breaks have been counted
	breaks  int
}

// place names the line of an offset. Offsets must not decrease from one call to the next.
func (p *parser) place(offset int) string {
	p.breaks += strings.Count(p.text[p.counted:offset], "\n")
	p.counted = offset
	return fmt.Sprintf("%s: line %d", p.file.Name, p.breaks+1)
}

// skipTo passes over text outside of blocks, and returns its last line.
func (p *parser) skipTo(offset int) (lastLine string) {
	between := p.text[p.done:offset]
	if found := remnant.FindStringIndex(between); found != nil {
		p.file.addFault(p.place(p.done+found[0]), "a block's -----BEGIN line is missing or damaged")
	}
	p.done = offset
	return between[strings.LastIndexByte(between, '\n')+1:]
}

// readBlock reads the block that starts at a match of beginMarker and must end before limit.
func (p *parser) readBlock(begin []int, limit int) {
	before := p.skipTo(begin[0])
	block := Block{Type: p.text[begin[2]:begin[3]], Place: p.place(begin[0])}
	rest := p.text[begin[1]:limit]
	end := endMarker.FindStringSubmatchIndex(rest)
	if end == nil {
		p.done = limit
		p.file.addFault(block.Place, "the %s block is cut off, or its -----END line is damaged", block.Type)
		return
	}
	p.done = begin[1] + end[1]
	body := rest[:end[0]]
	encoded := header.ReplaceAllString(body, "")
	content, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(encoded), ""))
	switch endType := rest[end[2]:end[3]]; {
	case strings.TrimSpace(before) != "": // it may be a comment in another syntax, so the block is not trusted
		p.file.addFault(block.Place, "other text stands before -----BEGIN %s", block.Type)
	case endType != block.Type:
		p.file.addFault(block.Place, "the %s block ends with -----END %s", block.Type, endType)
	case notBase64.MatchString(encoded):
		p.file.addFault(block.Place, "the %s block holds characters that are not base64", block.Type)
	case err != nil || len(content) == 0:
		p.file.addFault(block.Place, "the %s block has lost or gained characters", block.Type)
	default:
		block.Bytes = content
		block.encrypted = strings.HasPrefix(block.Type, "ENCRYPTED") || strings.Contains(body, "4,ENCRYPTED")
		p.file.Blocks = append(p.file.Blocks, block)
	}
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
