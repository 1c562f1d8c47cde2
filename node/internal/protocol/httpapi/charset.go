package httpapi

import (
	"bytes"
	"errors"
	"fmt"
	"mime"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

var errCharset = errors.New("is not supported; use UTF-8")

// toUTF8 converts a body from the charset that its content type declares, and returns the new content type and body.
func toUTF8(contentType string, body []byte) (string, []byte, error) {
	if !strings.Contains(contentType, ";") {
		return contentType, body, nil
	}
	kind, parameters, err := mime.ParseMediaType(contentType)
	if err != nil {
		return "", nil, fmt.Errorf("the Content-Type %.80q is malformed: %w", contentType, err)
	}
	name := parameters["charset"]
	charset, err := htmlindex.Get(name)
	switch {
	case name == "", charset == unicode.UTF8:
		return contentType, body, nil
	case err != nil, charset == encoding.Replacement:
		return "", nil, fmt.Errorf("the charset %.40q %w", name, errCharset)
	case charset == charmap.Windows1252 && utf8.Valid(body): // libraries declare Latin-1 or ASCII by default
	default:
		if strings.EqualFold(name, "utf-16") { // the standards disagree on its byte order without a mark
			charset = unicode.UTF16(unicode.BigEndian, unicode.ExpectBOM)
		}
		if body, _, err = transform.Bytes(unicode.BOMOverride(charset.NewDecoder()), body); err != nil {
			return "", nil, fmt.Errorf("the body is not valid %.40s: %w", name, err)
		}
		if bytes.ContainsRune(body, utf8.RuneError) { // decoders substitute it for invalid bytes
			return "", nil, fmt.Errorf("the body is not valid %.40s", name)
		}
	}
	parameters["charset"] = "utf-8"
	return mime.FormatMediaType(kind, parameters), body, nil
}
