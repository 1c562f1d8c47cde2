package wire

import "github.com/hyroute/hyroute/runtime/address"

// addresses is a direct-mapped cache of parsed addresses. The same few addresses recur, and a hit saves a parse and an
// allocation. The cache never changes a result.
type addresses [256]parsed

// parsed is a cached address and the encoded text that it was parsed from.
type parsed struct {
	raw     string
	inList  bool
	address address.Address
}

// slot returns the cache slot for raw. The slot may be empty or hold another address.
func (a *addresses) slot(raw []byte) *parsed {
	// FNV-1a over the last bytes: addresses of one domain differ at the end.
	h := uint32(2166136261)
	for _, c := range raw[max(0, len(raw)-24):] {
		h = (h ^ uint32(c)) * 16777619
	}
	return &a[(h^h>>16)%uint32(len(a))]
}
