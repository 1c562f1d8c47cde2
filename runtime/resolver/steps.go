package resolver

import "math/bits"

// Steps is the set of routing steps that a decision took: bit n is step n of docs/designs.md.
type Steps uint64

// Each constant has one bit for each of its steps, shifted to the number of the first.
const (
	stepsCheckSender     Steps = 0b111 << 1    // the recipient is remote; the sender must be local
	stepsBackend         Steps = 0b11 << 4     // a back-end address goes to its node
	stepsFindConnection  Steps = 0b111 << 6    // look for a direct connection and a cached registry entry
	stepsQueryRegistry   Steps = 0b111111 << 9 // ask the registry
	stepsMatchRuntime    Steps = 0b111 << 15   // look for a direct connection to the entry's runtime
	stepAskPolicy        Steps = 1 << 18       // may a direct connection be used?
	stepsConnect         Steps = 0b1111 << 19  // set up a direct connection
	stepDirectImpossible Steps = 1 << 23       // relay: no direct connection is possible
	stepDirectUnwanted   Steps = 1 << 24       // relay: the sender or the policy wants none
	stepRelayMeanwhile   Steps = 1 << 25       // relay: still connecting, or signalling

	stepsAfterQuery = stepsMatchRuntime | stepAskPolicy | stepsConnect |
		stepDirectImpossible | stepDirectUnwanted | stepRelayMeanwhile
)

// Asked returns s with the steps of the registry query added, if s has any later step.
func (s Steps) Asked() Steps {
	if s&stepsAfterQuery != 0 {
		s |= stepsQueryRegistry
	}
	return s
}

// Impossible returns s with the steps that set up a direct connection replaced by the relay step. It is for a
// connection attempt that cannot start yet.
func (s Steps) Impossible() Steps { return s&^stepsConnect | stepDirectImpossible }

// List returns the step numbers in ascending order.
func (s Steps) List() []uint8 {
	if s == 0 {
		return nil
	}
	all := make([]uint8, 0, bits.OnesCount64(uint64(s)))
	for ; s != 0; s &= s - 1 {
		all = append(all, uint8(bits.TrailingZeros64(uint64(s))))
	}
	return all
}
