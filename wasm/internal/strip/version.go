package strip

import (
	"github.com/hyroute/hyroute/wasm/internal/format"
	"github.com/hyroute/hyroute/wasm/internal/gorelease"
)

// CheckVersion returns an error unless module was built by a Go release that this package can process.
func CheckVersion(module []byte) error {
	sections, ok := format.Split(module)
	if !ok {
		return errModule
	}
	return gorelease.Check(sections)
}
