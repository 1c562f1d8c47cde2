package conservationtest

import (
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
)

const (
	spaceQuota   = 32 << 20
	spaceDisk    = 48 << 20 // leaves about as much outside its reserve
	spaceUsable  = 26 << 20 // of either, by logs
	allowance    = 40 << 20 // beyond the quota, as in the manual
	logAllowance = 5 << 20  // the part of that for the files of closed logs, once they are at rest
)

// A logSpace keeps the quota or the disk of a domain full of closed logs, and deletes some of them here and there.
type logSpace struct {
	*rand.Rand
	domain
	logs         map[string]string
	made, stored int
}

func TestDeletingFreesTheQuota(t *testing.T) {
	tier.Integration(t)
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			t.Parallel()
			churnLogs(t, startDomain(t, size, fmt.Sprintf("limits: {memory: 16MiB, disk: %d}", spaceQuota)))
		})
	}
}

func deletingFreesTheDisk(t *testing.T, disk mount) {
	t.Parallel()
	churnLogs(t, startDomain(t, 1, "limits: {memory: 16MiB}", func(n *testbed.Node) { n.Dir = disk(t, spaceDisk) }))
}

// churnLogs checks that the room of deleted logs comes back, although the owner is killed while it frees that, and that
// the other logs stay whole.
func churnLogs(t *testing.T, d domain) {
	s := &logSpace{Rand: rand.New(rand.NewPCG(uint64(tier.FirstSeed()), 0)), domain: d, logs: map[string]string{}}
	rounds := 1
	if tier.IsLong() {
		rounds = 6
	}
	var whole run
	whole.try(func() {
		s.fill()
		for round := range rounds {
			if len(d.Nodes) == 1 || tier.IsLong() { // a failover takes long
				s.killOwnerAt([]roomlog.Stage{roomlog.StagePacked, roomlog.StagePacking}[round%2])
			}
			s.deleteScattered()
			s.fill()
			await(func() string {
				s.restartKilled()
				return s.exceeds("_logs", spaceQuota+logAllowance)
			})
		}
		for room, text := range s.logs {
			await(func() string {
				if _, body := s.ask(http.MethodGet, room, ""); !strings.Contains(body, text) {
					return fmt.Sprintf("LOST or changed: %s has %.200s", room, body)
				}
				return ""
			})
		}
	})
	if whole.err != nil {
		t.Error(whole.err)
	}
}

// killOwnerAt makes the owner kill itself at a stage, if it comes to that.
func (s *logSpace) killOwnerAt(stage roomlog.Stage) {
	must(0, os.WriteFile(filepath.Join(s.Nodes[s.Owner()].Dir, crashFile), []byte(stage), 0o600))
}

func (s *logSpace) restartKilled() {
	for _, n := range s.Nodes {
		err := os.Remove(filepath.Join(n.Dir, crashFile+".done"))
		if err == nil {
			n.Kill()
			must(0, n.Start())
		}
	}
}

func (s *logSpace) ask(method, room, body string) (status int, answer string) {
	s.restartKilled()
	request := must(http.NewRequest(method, s.Nodes[0].HTTP()+"/api/v1/logs/"+room, strings.NewReader(body)))
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

// fill adds logs of many sizes until they take the usable space, and the next one is refused.
func (s *logSpace) fill() {
	for full := false; !full; {
		await(func() string {
			refusal := s.add()
			full = strings.Contains(refusal, "disk-full") && s.stored >= spaceUsable
			if refusal == "" || full {
				return ""
			}
			return fmt.Sprintf("STUCK: logs are refused while %d bytes are stored: %s", s.stored, refusal)
		})
	}
}

func (s *logSpace) add() (refusal string) {
	s.made++
	size := []int{2_000, 50_000, 50_000, 150_000, 150_000, 600_000}[s.IntN(6)]
	room, text := fmt.Sprintf("room%05d", s.made), fmt.Sprint(s.made, strings.Repeat("x", size))
	status, answer := s.ask(http.MethodPost, room, text)
	if problem := s.exceeds("", spaceQuota+allowance); problem != "" {
		panic(problem)
	}
	if status != http.StatusOK {
		s.delete(room) // it may have been stored before a kill
		return fmt.Sprint(status, " ", answer)
	}
	s.logs[room] = text
	s.stored += len(text)
	return ""
}

// deleteScattered deletes two logs in five, which leaves most files more than half full.
func (s *logSpace) deleteScattered() {
	for i, room := range slices.Sorted(maps.Keys(s.logs)) {
		if i%5 == 1 || i%5 == 3 {
			s.delete(room)
		}
	}
}

func (s *logSpace) delete(room string) {
	await(func() string {
		if status, answer := s.ask(http.MethodDelete, room, ""); status != http.StatusOK && status != http.StatusNotFound {
			return "STUCK: a log cannot be deleted: " + answer
		}
		return ""
	})
	s.stored -= len(s.logs[room])
	delete(s.logs, room)
}

// exceeds names a node whose files with a text in their path take more than the limit.
func (s *logSpace) exceeds(inPath string, limit int64) (problem string) {
	for i, n := range s.Nodes {
		var size int64
		must(0, fs.WalkDir(os.DirFS(n.Dir), "data", func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !strings.Contains(path, inPath) {
				return nil // NATS removes files at any time
			}
			if info, err := entry.Info(); err == nil {
				size += info.Size()
			}
			return nil
		}))
		if size > limit {
			return fmt.Sprintf("the files *%s* of node %d take %d MiB, not at most %d", inPath, i, size>>20, limit>>20)
		}
	}
	return ""
}
