// Package static serves the files of the demo page and the console.
package static

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"io/fs"
	"net/http"
	"path"
	"regexp"
	"strings"
	"sync"
	"time"
)

// contentTypes lists the only file types that are served. The system's MIME table is not used, because it differs
// between computers.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".mjs": "text/javascript; charset=utf-8",
	".css": "text/css; charset=utf-8", ".json": "application/json", ".map": "application/json", ".wasm": "application/wasm",
	".svg": "image/svg+xml", ".png": "image/png", ".ico": "image/x-icon", ".txt": "text/plain; charset=utf-8",
	".md": "text/plain; charset=utf-8", ".webmanifest": "application/manifest+json", ".woff2": "font/woff2",
}

// compressed lists the encodings and suffixes of a file's precompressed variants, in order of preference.
var compressed = []struct{ coding, suffix string }{{"br", ".br"}, {"gzip", ".gz"}}

// Files serves regular files, without directory listings or hidden files. Browsers revalidate a file without a
// hash in its name by ETag on each visit, so that the page and its modules always have matching versions.
type Files struct {
	files  fs.FS
	policy string

	mu    sync.Mutex
	etags map[string]cachedETag
}

// A cachedETag is the ETag of a file, valid while the file's modification time and size are unchanged.
type cachedETag struct {
	etag string
	at   time.Time
	size int64
}

// New returns a handler that serves files, with policy as their Content-Security-Policy. files may be nil.
func New(files fs.FS, policy string) *Files {
	return &Files{files: files, policy: policy, etags: map[string]cachedETag{}}
}

// ServeHTTP implements http.Handler.
func (s *Files) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !ReadOnly(w, r) {
		return
	}
	name := strings.TrimPrefix(path.Clean("/"+r.URL.Path), "/")
	if name == "" || strings.HasSuffix(r.URL.Path, "/") {
		name = path.Join(name, "index.html")
	}
	kind := contentTypes[strings.ToLower(path.Ext(name))]
	if s.files == nil || kind == "" || !fs.ValidPath(name) || hidden(name) {
		http.NotFound(w, r)
		return
	}
	h := w.Header()
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Permissions-Policy", "camera=(), microphone=(), geolocation=()")
	h.Set("Content-Security-Policy", s.policy)
	h.Set("Cache-Control", cacheControl(name))
	h.Set("Vary", "Accept-Encoding")
	for _, form := range compressed {
		if !accepts(r.Header.Get("Accept-Encoding"), form.coding) {
			continue
		}
		served := s.serve(w, r, name+form.suffix, kind, form.coding)
		if served {
			return
		}
	}
	if !s.serve(w, r, name, kind, "") {
		clear(h)
		http.NotFound(w, r)
	}
}

// hashedName matches the content-hashed file names of esbuild, webpack and Vite. A false match would keep a stale file
// in browsers for a year, so a Vite hash counts only in assets/, and only if wordLike does not match.
var hashedName = regexp.MustCompile(
	`(-[A-Z2-7]{8}|(^|[-./])[0-9a-f]{16,}|(^|/)assets/[^/]+-[\w-]{8})\.(m?js|css|wasm)$`)

// wordLike matches names in assets/ whose last part could be an ordinary word instead of a hash.
var wordLike = regexp.MustCompile(`assets/[^/]+-[\w-][a-z0-9_-]{7}\.\w+$`)

func cacheControl(name string) string {
	if hashedName.MatchString(name) && !wordLike.MatchString(name) {
		return "public, max-age=31536000, immutable"
	}
	return "no-cache"
}

// serve sends a file. It reports false, without responding, if name is not a readable regular file.
func (s *Files) serve(w http.ResponseWriter, r *http.Request, name, kind, coding string) bool {
	f, err := s.files.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	stat, err := f.Stat()
	if err != nil || !stat.Mode().IsRegular() {
		return false
	}
	content, ok := f.(io.ReadSeeker)
	if !ok {
		b, err := io.ReadAll(f)
		if err != nil {
			return false
		}
		content = bytes.NewReader(b)
	}
	etag, err := s.etag(name, stat, content)
	if err != nil {
		return false
	}
	h := w.Header()
	h.Set("Content-Type", kind)
	h.Set("ETag", etag)
	if coding != "" {
		h.Set("Content-Encoding", coding)
	}
	http.ServeContent(w, r, "", time.Time{}, content)
	return true
}

// etag returns a hash of the file's content. The hash is cached until the modification time or size changes.
func (s *Files) etag(name string, stat fs.FileInfo, content io.ReadSeeker) (string, error) {
	s.mu.Lock()
	m, ok := s.etags[name]
	s.mu.Unlock()
	if ok && m.at.Equal(stat.ModTime()) && m.size == stat.Size() {
		return m.etag, nil
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, content); err != nil {
		return "", err
	}
	if _, err := content.Seek(0, io.SeekStart); err != nil {
		return "", err
	}
	m = cachedETag{etag: `"` + hex.EncodeToString(sum.Sum(nil)[:16]) + `"`, at: stat.ModTime(), size: stat.Size()}
	s.mu.Lock()
	s.etags[name] = m
	s.mu.Unlock()
	return m.etag, nil
}

// ReadOnly reports whether the method is GET or HEAD, and otherwise responds with 405.
func ReadOnly(w http.ResponseWriter, r *http.Request) bool {
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		return true
	}
	w.Header().Set("Allow", "GET, HEAD")
	http.Error(w, "only GET and HEAD", http.StatusMethodNotAllowed)
	return false
}

func hidden(name string) bool {
	return strings.HasPrefix(name, ".") || strings.Contains(name, "/.")
}

// accepts reports whether an Accept-Encoding header allows a content coding (RFC 9110 section 12.5.3).
func accepts(header, coding string) bool {
	for item := range strings.SplitSeq(header, ",") {
		name, parameters, _ := strings.Cut(item, ";")
		if !strings.EqualFold(strings.TrimSpace(name), coding) {
			continue
		}
		weight := strings.ReplaceAll(parameters, " ", "")
		return !strings.HasPrefix(weight, "q=0") || strings.Trim(strings.TrimPrefix(weight, "q=0"), ".0") != ""
	}
	return false
}
