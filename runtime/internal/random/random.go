package random

import "github.com/hyroute/hyroute/runtime/snapshot"

// Source is a SplitMix64 generator (Steele, Lea and Flood, OOPSLA 2014). It is not cryptographically secure. Keys and
// authentication nonces are generated outside the core.
type Source struct{ state uint64 }

// New returns a source with the given seed.
func New(seed uint64) *Source { return &Source{seed} }

// Reseed restarts the sequence from seed.
func (s *Source) Reseed(seed uint64) { s.state = seed }

// Uint64 returns the next 64 random bits.
func (s *Source) Uint64() uint64 {
	s.state += 0x9e3779b97f4a7c15
	z := s.state
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// Below returns a number in [0, n). n must not be 0.
func (s *Source) Below(n uint64) uint64 { return s.Uint64() % n }

// Nonce returns a random non-zero 32-bit number.
func (s *Source) Nonce() uint32 {
	for {
		if v := uint32(s.Uint64()); v != 0 {
			return v
		}
	}
}

// Snapshot writes or reads the state.
func (s *Source) Snapshot(c *snapshot.Codec) { c.Uint64(&s.state) }
