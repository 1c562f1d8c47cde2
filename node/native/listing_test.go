package native

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/message"
)

// Rows come and go between the pages. Each that matches and stays must be listed once, and no other twice.
func TestPagesListEachLastingRowOnce(t *testing.T) {
	for seed := range tier.EachSeed(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		page := message.Page{Limit: random.IntN(8), User: []string{"", "u1"}[random.IntN(2)]}
		userOf := func(row int) string { return fmt.Sprint("u", row%3) }
		var listed []int
		for more := true; more; more = page.After != nil {
			l := listing[int]{page: &page}
			for _, row := range random.Perm(60) {
				if row%2 == 0 || random.IntN(2) == 0 {
					l.add(row, userOf(row), "", random.IntN(maxPageBytes/4), fmt.Sprint(row/10), fmt.Sprint(row))
				}
			}
			var answer message.DestinationAnswer
			rows, err := l.finish(&answer)
			if err != nil || page.Limit > 0 && len(rows) > page.Limit {
				t.Fatalf("seed %d: %d rows with the limit %d: %v", seed, len(rows), page.Limit, err)
			}
			listed, page.After = append(listed, rows...), answer.Next
		}
		for row := range 60 {
			times := len(listed) - len(slices.DeleteFunc(slices.Clone(listed), func(other int) bool { return other == row }))
			matches := page.User == "" || page.User == userOf(row)
			if times > 1 || times == 1 && !matches || times == 0 && matches && row%2 == 0 {
				t.Fatalf("seed %d: row %d was listed %d times", seed, row, times)
			}
		}
	}
}
