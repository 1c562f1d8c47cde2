package native

import (
	"slices"

	"github.com/hyroute/hyroute/internal/positions"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/feed"
)

// A feedDelivery is an unsettled delivery in a feed.
type feedDelivery struct {
	*broker.Delivery
	item    *feed.Item
	number  uint64 // 0 until it is first sent
	follows uint64
	place   *positions.Place // set if the item is that and no message
}

// noMessage stands for the message of a place.
var noMessage = &broker.Message{}

// A feedQueue holds a feed's unsettled deliveries, in order. Those that have been sent come first.
type feedQueue struct {
	all         []feedDelivery
	sent        int
	unsentBytes int
	last        uint64             // the highest number so far
	load        workload           // of those with a number
	reached     []*positions.Place // the places that takeThrough has passed
}

func (q *feedQueue) unsent() []feedDelivery { return q.all[q.sent:] }

func (q *feedQueue) push(d *broker.Delivery, item *feed.Item) {
	q.all = append(q.all, feedDelivery{Delivery: d, item: item})
	q.unsentBytes += item.Size()
}

func (q *feedQueue) pushPlace(p *positions.Place, item *feed.Item) {
	q.push(&broker.Delivery{Message: noMessage}, item)
	q.all[len(q.all)-1].place = p
}

// next marks the first unsent delivery as sent, and returns it.
func (q *feedQueue) next() *feedDelivery {
	d := &q.all[q.sent]
	q.sent++
	q.unsentBytes -= d.item.Size()
	if d.number == 0 {
		q.last++
		d.number = q.last
		d.follows = q.load.last(d.Message)
		q.load.count(d.Message, 1)
		q.load.setLast(d.Message, d.number)
		d.Seen()
	}
	return d
}

// rewind marks the deliveries after a number as unsent.
func (q *feedQueue) rewind(number uint64) {
	for q.sent > 0 && q.all[q.sent-1].number > number {
		q.sent--
		q.unsentBytes += q.all[q.sent].item.Size()
	}
}

// countThrough returns how many deliveries have a number up to this one.
func (q *feedQueue) countThrough(number uint64) int {
	later := slices.IndexFunc(q.all, func(d feedDelivery) bool { return d.number == 0 || d.number > number })
	if later < 0 {
		return len(q.all)
	}
	return later
}

// takeThrough removes the deliveries up to a number.
func (q *feedQueue) takeThrough(number uint64) []*broker.Delivery {
	count := q.countThrough(number)
	taken := make([]*broker.Delivery, 0, count)
	for i := range count {
		if place := q.all[i].place; place != nil {
			q.reached = append(q.reached, place)
		} else {
			taken = append(taken, q.all[i].Delivery)
		}
		q.uncount(&q.all[i], i < q.sent)
	}
	q.sent = max(q.sent-count, 0)
	clear(q.all[:count])
	q.all = q.all[count:]
	if len(q.all) == 0 {
		q.all = nil
	}
	return taken
}

// takeGroup removes the deliveries of a group.
func (q *feedQueue) takeGroup(group string) (taken []*broker.Delivery) {
	inGroup := func(d feedDelivery) bool { return d.Message.Group == group }
	sent := q.sent
	for i, d := range q.all {
		if !inGroup(d) {
			continue
		}
		taken = append(taken, d.Delivery)
		q.uncount(&d, i < sent)
		if i < sent {
			q.sent--
		}
	}
	q.all = slices.DeleteFunc(q.all, inGroup)
	return taken
}

func (q *feedQueue) uncount(d *feedDelivery, sent bool) {
	if d.number != 0 {
		q.load.count(d.Message, -1)
	}
	if !sent {
		q.unsentBytes -= d.item.Size()
	}
}
