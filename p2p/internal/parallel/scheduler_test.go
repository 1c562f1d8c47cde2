package parallel

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// connection delivers pieces in order, at its own pace, until it dies.
type connection struct {
	window   *SendWindow
	inFlight [][]byte
	dead     bool
}

// Every frame arrives whole, whichever connections are slow, die silently or are closed, while one still works.
func TestFramesSurviveTheLossOfConnections(t *testing.T) {
	for seed := range tier.EachSeed(60) {
		random := rand.New(rand.NewPCG(seed, 0))
		now := time.Unix(0, 0)
		var scheduler Scheduler
		var reassembly Reassembly
		connections := make([]*connection, 2+random.IntN(15))
		for i := range connections {
			c := &connection{}
			c.window = NewSendWindow(func(piece []byte) { c.inFlight = append(c.inFlight, piece) }, 50*time.Millisecond)
			connections[i] = c
			scheduler.Add(c.window)
		}
		missing := map[uint32][]byte{}
		for sent := uint32(0); sent < 60 || len(missing) > 0; now = now.Add(5 * time.Millisecond) {
			if now.After(time.Unix(60, 0)) {
				t.Fatalf("seed %d: %d frames never arrived", seed, len(missing))
			}
			if sent < 60 && !scheduler.Full() {
				frame := bytes.Repeat([]byte{byte(sent)}, LargeFrame+random.IntN(64<<10-LargeFrame+1))
				for at := 0; at+8 < len(frame); at += 1000 {
					binary.BigEndian.PutUint32(frame[at:], sent+uint32(at)<<8)
				}
				missing[sent] = frame
				scheduler.Push(frame, now)
				sent++
			}
			if victim := connections[1+random.IntN(len(connections)-1)]; random.IntN(30) == 0 {
				victim.dead = true
				if random.IntN(2) == 0 {
					scheduler.Remove(victim.window)
				}
			}
			for i, c := range connections {
				if c.dead || len(c.inFlight) == 0 || random.IntN(1+i) > 0 {
					continue
				}
				piece := c.inFlight[0]
				c.inFlight = c.inFlight[1:]
				if !IsPiece(piece) {
					t.Fatalf("seed %d: sent an invalid piece of %d bytes", seed, len(piece))
				}
				c.window.Acknowledged(now)
				if frame := reassembly.Add(piece); frame != nil {
					number := binary.BigEndian.Uint32(frame)
					if want, waits := missing[number]; waits && !bytes.Equal(frame, want) || number >= sent {
						t.Fatalf("seed %d: frame %d arrived changed", seed, number)
					}
					delete(missing, number)
				}
			}
			scheduler.Flush(now)
		}
	}
}

func TestIncompleteFramesAreBounded(t *testing.T) {
	var reassembly Reassembly
	for number := range uint32(1000) {
		reassembly.Add(cutIntoPieces(make([]byte, 2*maxPiece), number)[0])
	}
	if len(reassembly.incomplete) != maxIncomplete {
		t.Errorf("%d incomplete frames are kept, want %d", len(reassembly.incomplete), maxIncomplete)
	}
}

func TestInvalidPieces(t *testing.T) {
	piece := func(index, count byte, size int) []byte {
		return slices.Concat([]byte{0, 0, 0, 0, 1, index, count}, make([]byte, size))
	}
	for _, message := range [][]byte{
		{0}, {0, 1}, piece(0, 1, minPiece-1), piece(0, 1, maxPiece+1), piece(1, 1, 2000), piece(0, 5, 2000),
	} {
		if IsPiece(message) {
			t.Errorf("a message of %d bytes that starts with %x counts as a piece", len(message), message[:min(7, len(message))])
		}
	}
	var reassembly Reassembly
	reassembly.Add(piece(0, 2, 2000))
	if frame := reassembly.Add(piece(3, 4, 2000)); frame != nil {
		t.Error("pieces that disagree on their count completed a frame")
	}
}
