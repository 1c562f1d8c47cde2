//go:build linux

package main

import (
	"fmt"
	"io"
	"math"
)

// typical is the geometric mean of turns, so that a ratio of two is the mean of their turns' ratios.
func typical(turns []sample) sample {
	var rate, cpu float64
	for _, t := range turns {
		rate, cpu = rate+math.Log(t.rate), cpu+math.Log(t.cpu)
	}
	n := float64(len(turns))
	return sample{math.Exp(rate / n), math.Exp(cpu / n)}
}

// An interval is a geometric mean with its 95% confidence interval.
type interval struct{ mean, low, high float64 }

func (i interval) String() string { return fmt.Sprintf("%.2f (%.2f to %.2f)", i.mean, i.low, i.high) }

// studentT has the two-sided 95% quantiles for 1 to 10 degrees of freedom.
var studentT = []float64{12.706, 4.303, 3.182, 2.776, 2.571, 2.447, 2.365, 2.306, 2.262, 2.228}

// estimate needs two ratios or more, each from a round of its own.
func estimate(ratios []float64) interval {
	var mean, squares float64
	n := float64(len(ratios))
	for _, r := range ratios {
		mean += math.Log(r) / n
	}
	for _, r := range ratios {
		squares += math.Pow(math.Log(r)-mean, 2)
	}
	quantile := 1.96 + 2.7/(n-1) // within 1% beyond the table
	if freedom := len(ratios) - 1; freedom <= len(studentT) {
		quantile = studentT[freedom-1]
	}
	margin := quantile * math.Sqrt(squares/(n-1)/n)
	return interval{math.Exp(mean), math.Exp(mean - margin), math.Exp(mean + margin)}
}

func printComparisonHead(w io.Writer) {
	heading(w, []string{
		"Subject", "Workload", "A second", "Beside", "A second", "Ratio", "CPU µs", "Beside", "CPU ratio",
	})
}

// print prints a row for each workload and opponent, and returns those that are certainly more than 5% slower.
func (c contest) print(w io.Writer, rounds []map[string][]sample) (slower []string) {
	for _, name := range c.workloads {
		for other := 1; other < len(c.subjects); other++ {
			var ours, theirs []sample
			var rates, cpus []float64
			for _, round := range rounds {
				a, b := round[name][0], round[name][other]
				ours, theirs = append(ours, a), append(theirs, b)
				rates, cpus = append(rates, a.rate/b.rate), append(cpus, a.cpu/b.cpu)
			}
			a, b, rate, title := typical(ours), typical(theirs), estimate(rates), workloads[name].title
			row(w, []string{
				c.subjects[0], title, number(a.rate), c.subjects[other], number(b.rate), rate.String(),
				number(a.cpu), number(b.cpu), estimate(cpus).String(),
			})
			if rate.high < 0.95 {
				slower = append(slower, c.name+", "+title)
			}
		}
	}
	return slower
}

// number formats a value with three significant digits or more, and without an exponent if it is large.
func number(value float64) string {
	if value >= 100 {
		return fmt.Sprintf("%.0f", value)
	}
	return fmt.Sprintf("%.3g", value)
}
