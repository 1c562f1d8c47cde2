package native

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

func TestANewRunEndsWhatTheEarlierOneHeld(t *testing.T) {
	for _, sameRun := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s, p := withPost(t)
			consume(t, s, me, "mine", "first", "q", 1)
			send(t, s, "q", "job")
			expect(t, p.taken(), "mine job")
			consume(t, s, other, "other", "", "q", 1)

			s.Restarted(address.MustParse(me))
			s.Present(me, false)
			s.Present(me, true)
			ask(t, s, from, message.DestinationRequest{Do: "send", At: "queue:///status"})
			time.Sleep(absenceGrace - time.Millisecond)
			expect(t, p.taken()) // the earlier run may still have its lease
			want := []string{"other job again"}
			if sameRun {
				consume(t, s, me, "mine", "first", "q", 1)
				want = nil
			}
			time.Sleep(time.Millisecond)
			expect(t, p.taken(), want...)
		})
	}
}
