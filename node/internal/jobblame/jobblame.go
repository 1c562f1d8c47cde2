// Package jobblame has the verdicts on unsettled messages that a protocol gives to the broker when a consumer ends.
package jobblame

// A Blame says what part an unsettled message had in the end of its consumer.
type Blame uint8

// The values of Blame.
const (
	None      Blame = iota
	Suspected       // it is one of several that may have crashed the consumer; its suspicion rises
	Blamed          // the delivery counts as a failed attempt
)

// MaxSuspicion is the highest broker.Delivery.Suspicion.
const MaxSuspicion = 7
