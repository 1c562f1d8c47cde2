package server

import (
	"fmt"
	"io/fs"
	"net/http"
	"strings"

	"github.com/hyroute/hyroute/node/internal/static"
)

const consolePath = "/console"

// consolePolicy confines the console to its own files and node, because the page holds a token and shows text that
// any client can choose. With Trusted Types, the browser refuses to parse a string as markup.
const consolePolicy = "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; img-src data:; " +
	"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

func (c *Config) checkConsole() error {
	if c.Console == nil {
		return nil
	}
	if _, err := fs.Stat(c.Console, "index.html"); err != nil {
		return fmt.Errorf("the console's files are missing (`make build` puts them in web/dist/.console): %w", err)
	}
	return nil
}

// withConsole returns a handler that serves the console's files, if there are any, and passes other requests to next.
func withConsole(files fs.FS, next http.Handler) http.Handler {
	if files == nil {
		return next
	}
	console := http.StripPrefix(consolePath, static.New(files, consolePolicy))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == consolePath:
			w.Header().Set("Location", "."+consolePath+"/") // relative, because a proxy may have removed a prefix
			w.WriteHeader(http.StatusFound)
		case strings.HasPrefix(r.URL.Path, consolePath+"/"):
			w.Header().Set("X-Frame-Options", "DENY")
			console.ServeHTTP(w, r)
		default:
			next.ServeHTTP(w, r)
		}
	})
}
