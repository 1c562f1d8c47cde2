package stored

import "testing"

func TestCursorKeepsOnlyTheLatestWriters(t *testing.T) {
	const steady = 1
	var c cursor
	c.setMarks([][2]uint64{{steady, 7}})
	last := uint64(7)
	for i := uint64(1); i <= 10*maxMarks; i++ {
		c.takeStored(steady+i, 1)
		if got := c.expected(steady); got != last+1 {
			t.Fatalf("after %d other writers, expected the entry %d, want %d", i, got, last+1)
		}
		if i%maxMarks == 0 {
			last++
			c.takeStored(steady, last)
		}
	}
	if marks := len(c.stored) + len(c.older); marks > 2*maxMarks {
		t.Errorf("the cursor has %d marks", marks)
	}
}
