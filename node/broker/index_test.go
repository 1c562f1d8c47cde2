package broker

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
)

func randomName(r *rand.Rand, wildcards ...string) string {
	choices := append([]string{"a", "a", "b", "", "$s", `a\.b`}, wildcards...)
	words := make([]string, 1+r.IntN(5))
	for i := range words {
		words[i] = choices[r.IntN(len(choices))]
	}
	return strings.Join(words, ".")
}

func TestBindingIndexAgreesWithMatch(t *testing.T) {
	f, r := newFixture(t, Settings{}), rand.New(rand.NewPCG(1, 1))
	queues := []Queue{f.subscribe("a"), f.subscribe("b"), f.subscribe("c")}
	filters := make([][]string, len(queues))
	var workers []*worker
	for _, q := range queues {
		workers = append(workers, employ(t, q, 1<<20))
	}
	for range 5000 {
		i, filter := r.IntN(len(queues)), randomName(r, "*", "*", "#", "#", "#")
		if at := r.IntN(40); at < len(filters[i]) {
			queues[i].Unbind(filters[i][at])
			filters[i] = slices.Delete(filters[i], at, at+1)
		} else if !slices.Contains(filters[i], filter) {
			f.must(f.bindTo(queues[i], filter))
			filters[i] = append(filters[i], filter)
		}
		topic := randomName(r)
		f.must(f.post(textTo(topicAt(topic), "x")))
		for i, w := range workers {
			want := slices.DeleteFunc(slices.Clone(filters[i]), func(filter string) bool {
				return !address.DefaultSyntax.Match(filter, topic)
			})
			var got []string
			for _, d := range w.has {
				for _, b := range d.Matched {
					got = append(got, b.Filter)
				}
				d.Accept()
			}
			if !slices.Equal(got, want) || len(w.has) > 1 {
				t.Fatalf("%q came %d times by %q, want %q", topic, len(w.has), got, want)
			}
			w.has = nil
		}
	}
}

func TestRetainedIndexAgreesWithMatch(t *testing.T) {
	f, r := newFixture(t, Settings{}), rand.New(rand.NewPCG(2, 2))
	values := map[string]string{}
	for range 1000 {
		topic, filter := randomName(r), randomName(r, "*", "*", "#", "#")
		values[topic] = strings.Repeat("x", r.IntN(3))
		f.must(f.post(&Message{To: topicAt(topic), Body: []byte(values[topic]), Retain: true}))
		want := slices.DeleteFunc(slices.Sorted(maps.Keys(values)), func(topic string) bool {
			return values[topic] == "" || !address.DefaultSyntax.Match(filter, topic)
		})
		var got []string
		for _, m := range f.Retained(filter, strings.ContainsAny(filter, "*#")) {
			got = append(got, m.To.Name)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%q found %q, want %q", filter, got, want)
		}
	}
}

// A backtracking search would not finish this.
func TestManyMultiWordWildcards(t *testing.T) {
	f := newFixture(t, Settings{})
	q := f.subscribe("s", strings.Repeat("#.a.", 40)+"z")
	for _, last := range []string{"y", "z"} {
		f.must(f.post(textTo(topicAt(strings.Repeat("a.", 100)+last), last)))
	}
	f.holds(q, "z")
}

func TestAbandonedTopicRefusesMandatoryMessages(t *testing.T) {
	for filter, abandoned := range map[string]bool{"other": true, "#": true, "jobs": false, "jobs.#": false} {
		f := newFixture(t, Settings{})
		q, m := f.subscribe("s", filter), &Message{To: topicAt("jobs"), QoS: 1, Mandatory: true}
		if err := f.post(m); (err != nil) != abandoned || f.Abandoned(m.To) != abandoned {
			t.Errorf("with a subscription to %s: %v", filter, err)
		}
		q.Delete()
		f.fails(f.Send(m.To, m), ErrNoAddress)
		f.fails(f.SendAll([]*Message{m, m}), ErrNoAddress)
		f.must(f.Create(Address{Destination: m.To, Lasting: true}))
		f.must(f.Send(m.To, m))
	}
}

func BenchmarkRetainedLookup(b *testing.B) {
	for _, topics := range []int{1000, 100_000} {
		b.Run(fmt.Sprint(topics), func(b *testing.B) {
			memory := &Memory{}
			for i := range topics {
				m := &Message{To: topicAt(fmt.Sprintf("dev.%d.state", i)), Body: []byte("x"), Retain: true}
				if memory.ensure(m.To) != nil || memory.Send(m.To, m) != nil {
					b.Fatal("cannot retain")
				}
			}
			for b.Loop() {
				memory.Retained("dev.7.#", true)
			}
		})
	}
}
