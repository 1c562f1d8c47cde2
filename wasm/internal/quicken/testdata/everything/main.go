// This program makes the compiler emit every kind of jump, resume point and copy. A test compares its output before and
// after the rewrite, so the output must be the same in every run.
package main

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"
)

func main() {
	debug.SetGCPercent(5) // collect often, so that stacks are scanned at many points
	for _, part := range []struct {
		name string
		run  func() any
	}{
		{"goroutines", goroutines},
		{"select", selects},
		{"defer", defers},
		{"panics", panics},
		{"goexit", goexit},
		{"switches", switches},
		{"structs", structs},
		{"floats", floats},
		{"integers", integers},
		{"maps", tables},
		{"iterators", iterators},
		{"stacks", stacks},
		{"interfaces", interfaces},
		{"text", text},
		{"overlapping", overlapping},
	} {
		fmt.Println(part.name, part.run())
	}
	defer fmt.Println("never printed")
	os.Exit(len(os.Args[0]) & 1)
}

func goroutines() any {
	var mu sync.Mutex
	var group sync.WaitGroup
	sum := 0
	work := make(chan int)
	for range 20 {
		group.Add(1)
		go func() {
			defer group.Done()
			for n := range work {
				runtime.Gosched()
				mu.Lock()
				sum += n * n
				mu.Unlock()
			}
		}()
	}
	for n := range 1000 {
		work <- n
	}
	close(work)
	group.Wait()
	return sum
}

func selects() any {
	a, b, stop := make(chan int), make(chan int, 3), make(chan struct{})
	go func() {
		for n := range 100 {
			a <- n
		}
		close(stop)
	}()
	go func() {
		for n := range 50 {
			b <- 1000 * n
		}
	}()
	sum, stopped, late := 0, stop, 0
	for left := 150; left > 0 || stopped != nil; {
		select {
		case n := <-a:
			sum, left = sum+n, left-1
		case n := <-b:
			sum, left = sum+n, left-1
		case <-stopped:
			stopped = nil
		case <-time.After(10 * time.Second):
			late++
		}
	}
	select {
	case <-a:
		late++
	default:
	}
	return [2]int{sum, late}
}

func defers() any {
	var order []int
	func() {
		for i := range 5 {
			defer func() { order = append(order, i) }()
		}
		if len(order) == 0 {
			defer func() { order = append(order, 100); runtime.Gosched() }()
		}
		order = append(order, -1)
	}()
	return order
}

type failure struct{ at int }

func (f failure) Error() string { return fmt.Sprint("failed at ", f.at) }

func dive(depth int, list []int, m map[string]int, where *failure) (result int, err error) {
	defer func() {
		if r := recover(); r != nil {
			if depth%3 == 0 {
				panic(fmt.Errorf("%d: %w", depth, r.(error)))
			}
			err = errors.Join(err, r.(error))
			result += depth
		}
	}()
	switch depth {
	case 0:
		return list[len(m)+10], nil
	case 1:
		where.at = 3
	case 2:
		m["x"] = 1
	case 4:
		return 100 / len(m), nil
	case 6:
		panic(failure{depth})
	}
	result, err = dive(depth-1, list, m, where)
	return result + 1, err
}

func panics() any {
	var all []string
	for depth := range 12 {
		func() {
			defer func() { all = append(all, fmt.Sprint("outer ", recover())) }()
			result, err := dive(depth, []int{1, 2}, nil, nil)
			all = append(all, fmt.Sprint(result, err))
		}()
	}
	return strings.Join(all, "; ")
}

func goexit() any {
	done := make(chan string, 3)
	go func() {
		defer close(done)
		defer func() { done <- fmt.Sprint(recover()) }()
		func() {
			defer func() { done <- "inner" }()
			runtime.Goexit()
		}()
		done <- "never"
	}()
	var all []string
	for s := range done {
		all = append(all, s)
	}
	return all
}

func switches() any {
	sum := 0
outer:
	for n := 0; ; n++ {
		switch n % 17 {
		case 0, 5:
			sum += 1
		case 1:
			sum += 10
			fallthrough
		case 2:
			sum ^= 0x55
		case 3:
			continue outer
		case 4, 6, 7, 8:
			for i := range n {
				if i*i > n {
					continue outer
				}
				sum += i
			}
		case 12:
			if n > 500 {
				break outer
			}
		default:
			switch s := fmt.Sprint(n); s {
			case "9", "10", "11":
				sum += len(s)
			case "30", "123":
				sum *= 3
			}
		}
	}
	return sum
}

type large struct {
	words [9]uint64
	name  string
	bytes [21]byte
	next  *large
	more  [40]int32
}

//go:noinline
func change(l large, i int) large {
	l.words[i%9] += uint64(i)
	l.bytes[i%21]++
	l.more[i%40]--
	if i%7 == 0 {
		l.next = &large{name: l.name + "'", words: l.words}
	}
	return l
}

func structs() any {
	var l large
	list := make([]large, 3)
	for i := range 300 {
		l = change(l, i)
		list[i%3] = l
		list[(i+1)%3], list[i%3] = list[i%3], list[(i+1)%3]
		if i%50 == 0 {
			l = large{name: fmt.Sprint(i), bytes: l.bytes}
		}
	}
	return fmt.Sprint(l.words, l.name, l.bytes, l.next.name, l.more, list[0].words == list[1].words, list[2].words)
}

func floats() any {
	sum, small := 0.0, float32(1)
	for i := range 1000 {
		x := float64(i) / 7
		sum += math.Sin(x) * math.Sqrt(x)
		small = small*1.01 - float32(x)/100
		if math.IsNaN(sum) || x > 140 && sum < 0 {
			sum = math.Abs(sum)
		}
	}
	return fmt.Sprint(sum, small, int64(sum*1e6), uint8(int(sum)), math.Inf(1) > sum, math.NaN() == sum, math.Float64bits(sum))
}

func integers() any {
	least, minus := int64(math.MinInt64), int64(-1)
	h := uint32(2166136261)
	for i := range 5000 {
		h = (h ^ uint32(i)) * 16777619
		h = h<<5 | h>>27
	}
	return fmt.Sprint(h, least/minus, least%minus, int8(h), int16(h)>>3, uint64(h)*uint64(h)>>7, -7/2, -7%3)
}

func tables() any {
	m := map[string][]int{}
	for i := range 5000 {
		key := fmt.Sprint(i % 613)
		m[key] = append(m[key], i)
		if i%5 == 0 {
			delete(m, fmt.Sprint(i%97))
		}
	}
	count, sum := 0, 0
	for _, list := range m {
		count += len(list)
		for _, n := range list {
			sum += n
		}
	}
	keys := slices.Sorted(maps.Keys(m))
	return fmt.Sprint(len(m), count, sum, keys[:3], keys[len(keys)-1])
}

func numbers(n int) iter.Seq[int] {
	return func(yield func(int) bool) {
		defer func() { n = 0 }()
		for i := range n {
			if !yield(i) {
				return
			}
		}
	}
}

func iterators() any {
	sum := 0
	for i := range numbers(100) {
		if i == 50 {
			break
		}
		defer func() { sum += i }()
		sum += i
	}
	next, stop := iter.Pull(numbers(10))
	defer stop()
	for range 5 {
		n, _ := next()
		sum += 1000 * n
	}
	return sum
}

func fill(depth int, p *int) int {
	var space [100]int
	space[depth%100] = depth
	*p += depth
	if depth == 0 {
		runtime.GC()
		return *p
	}
	return fill(depth-1, &space[(depth+1)%100]) + space[depth%100] + space[(depth+1)%100]
}

func stacks() any {
	results := make(chan int)
	for i := range 4 {
		go func() {
			n := 0
			results <- fill(100*i, &n)
		}()
	}
	sum := 0
	for range 4 {
		sum += <-results
	}
	return sum
}

type shape interface{ area() float64 }

type square struct{ side float64 }

type circle struct{ radius float64 }

func (s square) area() float64  { return s.side * s.side }
func (c *circle) area() float64 { return c.radius * c.radius * 3 }

func interfaces() any {
	sum := 0.0
	for i := range 100 {
		var s shape = square{float64(i)}
		if i%3 == 0 {
			s = &circle{float64(i)}
		}
		switch s := s.(type) {
		case square:
			sum += s.side
		case *circle:
			sum -= s.radius
		}
		area := s.area
		sum += area()
	}
	return sum
}

func text() any {
	words := strings.Fields(strings.Repeat("the session that survives a change of the path ", 20))
	sort.Slice(words, func(i, j int) bool { return words[i]+words[j] < words[j]+words[i] })
	runes := 0
	for i, r := range strings.Join(words, "→ü") {
		runes += i * int(r)
	}
	return fmt.Sprint(runes, strings.Count(fmt.Sprintf("%q %08b %x", words, runes, words[0]), "s"))
}

func overlapping() any {
	var list [30]uint64
	for i := range list {
		list[i] = uint64(i)
	}
	copy(list[3:], list[:12])
	copy(list[10:], list[13:])
	a := (*[5]uint64)(list[2:])
	b := (*[5]uint64)(list[4:])
	*b = *a
	*a = *a
	return list
}
