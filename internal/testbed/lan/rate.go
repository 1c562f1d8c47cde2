//go:build linux

package lan

import "fmt"

// LimitRate lets this end receive at most so many bytes a second. The queue is short, so that it adds little delay.
func (e *End) LimitRate(bytes int) (stop func() error, err error) {
	link := "dev to-" + e.Name + " root"
	err = runAll(fmt.Sprintf("tc qdisc add %s tbf rate %dbps burst 128kb latency 50ms", link, bytes))
	return func() error { return runAll("tc qdisc del " + link) }, err
}
