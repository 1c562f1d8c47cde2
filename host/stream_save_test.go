package host

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host/internal/streams"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

const block = streams.BlockSize

// A saver is a runtime that saves its streams in a folder.
type saver struct {
	*Runtime
	dir     string
	results chan saveResult
	reached chan *IncomingStream // gets a stream once it has as many bytes as its metadata says
}

type saveResult struct {
	path          string
	size, resumed int64
	err           error
}

func startSaver(t *testing.T, n *testNode, dir string) *saver {
	folder, err := OpenSaveFolder(dir)
	check(t, err)
	t.Cleanup(func() { folder.Close() })
	s := &saver{n.ready(t, Options{}), dir, make(chan saveResult, 4), make(chan *IncomingStream, 4)}
	s.HandleStreams(func(in *IncomingStream) error {
		var mark int64
		fmt.Sscan(string(in.Metadata), &mark)
		in.Progress = func(bytes, _ int64) {
			if mark > 0 && bytes >= mark {
				mark = 0
				s.reached <- in
			}
		}
		path, size, err := folder.Save(in)
		s.results <- saveResult{path, size, in.Resumed, err}
		return err
	})
	return s
}

// stalling is content that stops before an offset until released, and then fails. It can always be hashed.
type stalling struct {
	content  []byte
	at       int64
	released <-chan struct{}
}

func (s stalling) ReadAt(p []byte, offset int64) (int, error) {
	if len(p) == streams.MaxBody && offset+streams.MaxBody > s.at {
		<-s.released
		return 0, errors.New("unplugged")
	}
	return bytes.NewReader(s.content).ReadAt(p, offset)
}

// A stalled transfer waits to be cut.
type stalled struct {
	incoming           *IncomingStream
	cancel, failSource func()
}

// stall sends a.bin, and returns when the receiver is less than a packet short of an offset.
func (s *saver) stall(t *testing.T, from *Runtime, content []byte, at int) stalled {
	ctx, cancel := context.WithCancel(testContext(t))
	readable, fail := context.WithCancel(t.Context())
	t.Cleanup(func() { cancel(); fail() })
	size := int64(len(content))
	source := io.NewSectionReader(stalling{content, int64(at), readable.Done()}, 0, size+streams.MaxBody)
	go from.SendStream(ctx, s.Address(), source, StreamOptions{
		Name: "a.bin", Size: size, Metadata: at - streams.MaxBody + 1,
	})
	return stalled{next(t, s.reached), cancel, fail}
}

// complete sends a.bin, checks the file and the reports of both ends, and returns the bytes that were skipped.
func (s *saver) complete(t *testing.T, from *Runtime, content []byte) (resumed int64) {
	t.Helper()
	var steps []int64
	size, source := int64(len(content)), bytes.NewReader(content)
	n, err := from.SendStream(testContext(t), s.Address(), source, StreamOptions{
		Name: "a.bin", Resumed: func(n int64) { resumed = n }, Progress: func(n, _ int64) { steps = append(steps, n) },
	})
	check(t, err)
	result := next(t, s.results)
	for result.err != nil { // of a stream that this one has replaced
		result = next(t, s.results)
	}
	if got, err := os.ReadFile(result.path); !bytes.Equal(got, content) {
		t.Fatalf("the file has other content, %d bytes of %d: %v", len(got), size, err)
	}
	if n != size || result.size != size || result.resumed != resumed || source.Len() != 0 {
		t.Errorf("sent %d of %d bytes after %d, and saved %+v", n, size, resumed, result)
	}
	if steps[0] != 0 || resumed > 0 && steps[1] != resumed || steps[len(steps)-1] != size || !slices.IsSorted(steps) {
		t.Errorf("progress after %d: %v", resumed, steps)
	}
	return resumed
}

func (s *saver) partials() []string {
	names, _ := filepath.Glob(filepath.Join(s.dir, ".hyroute-*"))
	return names
}

func randomContent(size int) []byte {
	content, _ := io.ReadAll(io.LimitReader(endlessBytes(), int64(size)))
	return content
}

// wholeBlocksInCommon is what a receiver that stores part may skip.
func wholeBlocksInCommon(part, content []byte) (n int) {
	for n < len(content) && bytes.HasPrefix(part[n:], content[n:min(n+block, len(content))]) {
		n = min(n+block, len(content))
	}
	return n
}

// Whatever was cut, changed or damaged, the result is the last content, and all that could be skipped was.
func TestSavedFileContinues(t *testing.T) {
	tier.Integration(t)
	n := startNode(t)
	for seed := range tier.EachSeed(24) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			content := randomContent((3+random.IntN(4))*block + random.IntN(3)*random.IntN(block/2))
			from, to := n.ready(t, Options{}), startSaver(t, n, t.TempDir())
			var part []byte
			for range 1 + random.IntN(3) {
				transfer := to.stall(t, from, content, 2*block+random.IntN(len(content)-2*block))
				results := to.results
				switch random.IntN(4) {
				case 0:
					transfer.cancel()
				case 1:
					transfer.failSource()
				case 2:
					from.Close()
					from = n.ready(t, Options{})
				case 3:
					to.Close()
					to = startSaver(t, n, to.dir)
				}
				result, files := next(t, results), to.partials()
				if want := wholeBlocksInCommon(part, content); result.err == nil || result.resumed != int64(want) {
					t.Fatalf("a cut transfer gave %+v, want it resumed at %d", result, want)
				}
				if entries, _ := os.ReadDir(to.dir); len(files) != 1 || len(entries) != 1 {
					t.Fatalf("the folder has %v", entries)
				}
				part, _ = os.ReadFile(files[0])
				if !bytes.HasPrefix(content, part) || result.size != int64(len(part)) || len(part) < block {
					t.Fatalf("kept %d bytes, and reported %d", len(part), result.size)
				}
				content = slices.Clone(content)
				switch at := random.IntN(len(part)); random.IntN(8) {
				case 0:
					content[block+random.IntN(len(content)-block)]++
				case 1:
					part[at]++
				case 2:
					part = part[:at]
				case 3:
					clear(part[at:])
				case 4:
					part = append(part, make([]byte, random.IntN(len(content)))...)
				case 5:
					part = slices.Clone(content) // killed before the file got its name
				}
				check(t, os.WriteFile(files[0], part, 0o600))
			}
			if got, want := to.complete(t, from, content), wholeBlocksInCommon(part, content); got != int64(want) {
				t.Errorf("resumed at %d, want %d", got, want)
			}
			if left := to.partials(); len(left) > 0 {
				t.Errorf("left %v", left)
			}
		})
	}
}

// Whatever happens to the source or the partial file, also in the part that is skipped, success means one version.
func TestSavedFileIsOneVersion(t *testing.T) {
	tier.Integration(t)
	n := startNode(t)
	const size = 24*block + 5 // beyond the first credit
	overwrite := func(path string, at int64) error {
		file, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		defer file.Close()
		_, err = file.WriteAt([]byte("other bytes"), at)
		return err
	}
	replace := func(path string) error {
		return errors.Join(os.WriteFile(path+".new", make([]byte, size), 0o600), os.Rename(path+".new", path))
	}
	events := map[string]struct {
		happen   func(source, part string) error
		harmless bool
	}{
		"source touched":  {func(s, _ string) error { return os.Chtimes(s, time.Now(), time.Unix(1, 0)) }, true},
		"source replaced": {func(s, _ string) error { return replace(s) }, true},
		"source changed":  {func(s, _ string) error { return errors.Join(overwrite(s, 9), overwrite(s, size-20)) }, false},
		"part emptied":    {func(_, p string) error { return os.Truncate(p, 0) }, false},
		"part changed":    {func(_, p string) error { return overwrite(p, 9) }, false},
		"part extended":   {func(_, p string) error { return overwrite(p, size) }, false},
		"part replaced":   {func(_, p string) error { return replace(p) }, false},
		"part deleted":    {func(_, p string) error { return os.Remove(p) }, false},
	}
	from, to, content := n.ready(t, Options{}), n.ready(t, Options{}), randomContent(size)
	for name, event := range events {
		for _, resumed := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", resumed ", resumed), func(t *testing.T) {
				dir, source := t.TempDir(), filepath.Join(t.TempDir(), "a.bin")
				check(t, os.WriteFile(source, content, 0o600))
				first := sha256.Sum256(content[:block])
				key := sha256.Sum256(fmt.Appendf(first[:], "%d 0 a.bin", size))
				part := filepath.Join(dir, fmt.Sprintf(".hyroute-1-%x.part", key[:16]))
				if resumed {
					check(t, os.WriteFile(part, content[:block], 0o600))
				}
				folder, err := OpenSaveFolder(dir)
				check(t, err)
				defer folder.Close()
				happen := sync.OnceValue(func() error { return event.happen(source, part) })
				saved := make(chan error, 1)
				to.HandleStreams(func(in *IncomingStream) error {
					in.Progress = func(bytes, _ int64) {
						if bytes > 2*block {
							happen()
						}
					}
					_, _, err := folder.Save(in)
					saved <- err
					return err
				})
				file, err := os.Open(source)
				check(t, err)
				defer file.Close()
				_, sendErr := from.SendStream(testContext(t), to.Address(), file, StreamOptions{})
				saveErr := next(t, saved)
				check(t, happen())
				got, missing := os.ReadFile(filepath.Join(dir, "a.bin"))
				if (sendErr == nil || saveErr == nil || missing == nil || event.harmless) && !bytes.Equal(got, content) {
					t.Errorf("the file is not the source's; the sender got %v, and the receiver %v", sendErr, saveErr)
				}
			})
		}
	}
}

func TestAFileThatCannotFitIsRefusedAtOnce(t *testing.T) {
	n := startNode(t)
	from, to := n.ready(t, Options{}), startSaver(t, n, t.TempDir())
	content := bytes.NewReader(randomContent(2 * block))
	for _, source := range []io.Reader{content, iotest.ErrReader(errors.New("the source was read"))} {
		sent, err := from.SendStream(testContext(t), to.Address(), source, StreamOptions{Size: streams.MaxSize})
		wantInterrupted(t, err, "cancelled")
		if sent != 0 || !strings.Contains(err.Error(), "do not fit") {
			t.Errorf("sent %d bytes: %v", sent, err)
		}
		if result := next(t, to.results); !errors.Is(result.err, syscall.ENOSPC) || len(to.partials()) > 0 {
			t.Errorf("the receiver got %+v, and left %v", result, to.partials())
		}
	}
}

// The name and content are those of format 1, for the example in docs/internals/stream-protocol.md without a user.
func TestPartialFileOfFormat1Continues(t *testing.T) {
	n, content := startNode(t), make([]byte, 600_000)
	for i := range content {
		content[i] = byte(i % 251)
	}
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, ".hyroute-1-a67e4f40ccb0a8372bd9f9f0468fdf3f.part"), content[:550_000], 0o600))
	to := startSaver(t, n, dir)
	if resumed := to.complete(t, n.ready(t, Options{}), content); resumed != 524_288 || len(to.partials()) > 0 {
		t.Errorf("resumed at %d, and left %v", resumed, to.partials())
	}
}

func TestOtherFilesLeaveAPartAlone(t *testing.T) {
	n, content := startNode(t), randomContent(4*block)
	from, to := n.ready(t, Options{}), startSaver(t, n, t.TempDir())
	to.stall(t, from, content, 3*block).cancel()
	next(t, to.results)
	for _, other := range [][]byte{slices.Concat([]byte("x"), content[1:]), content[:4*block-1], content[:block], nil} {
		if resumed := to.complete(t, from, other); resumed != 0 {
			t.Errorf("another file of %d bytes resumed at %d", len(other), resumed)
		}
	}
	if resumed := to.complete(t, from, content); resumed != 2*block {
		t.Errorf("resumed at %d", resumed)
	}
}

func TestOneFileFromTwoSendersAtOnce(t *testing.T) {
	n, content := startNode(t), randomContent(4*block)
	to := startSaver(t, n, t.TempDir())
	first := to.stall(t, n.ready(t, Options{}), content, 3*block)
	for _, receiver := range []*saver{to, startSaver(t, n, to.dir)} {
		if resumed := receiver.complete(t, n.ready(t, Options{}), content); resumed != 0 {
			t.Errorf("resumed at %d from a file in use", resumed)
		}
	}
	check(t, context.Cause(first.incoming.Context()))
	first.incoming.Cancel()
	if result := next(t, to.results); result.size != 0 || len(to.partials()) > 0 {
		t.Errorf("the receiver cancelled, and kept %v", to.partials())
	}
}

func TestNewOfferReplacesASilentSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, content := startMemoryNode(t), randomContent(4*block)
		router := testbed.StartRouterOn(t, n.network, n.url)
		behind := &testNode{url: router.URL, network: n.network}
		to := startSaver(t, &n.testNode, t.TempDir())
		first := to.stall(t, behind.ready(t, Options{}), content, 3*block)
		router.PointAt("") // so that the sender cannot reconnect
		router.Forget()
		start := time.Now()
		if resumed := to.complete(t, n.ready(t, Options{}), content); resumed != 2*block {
			t.Errorf("resumed at %d", resumed)
		}
		wantElapsedWithAck(t, start, 3*time.Second)
		wantInterrupted(t, context.Cause(first.incoming.Context()), "peer-lost")
		router.PointAt(n.url) // or closing it would wait for the node
		router.Cut()
	})
}

func TestSaveReplacesNothingAndKeepsNothingOfAPipe(t *testing.T) {
	n := startNode(t)
	from, to := n.ready(t, Options{}), startSaver(t, n, t.TempDir())
	if err := os.Symlink("missing", filepath.Join(to.dir, "a.bin")); err != nil {
		t.Skip(err)
	}
	to.complete(t, from, []byte("one"))
	to.complete(t, from, []byte("two"))
	pipe := io.MultiReader(bytes.NewReader(randomContent(2*block)), iotest.ErrReader(io.ErrClosedPipe))
	_, err := from.SendStream(testContext(t), to.Address(), pipe, StreamOptions{Size: 3 * block})
	wantInterrupted(t, err, "source-failed")
	wantInterrupted(t, next(t, to.results).err, "source-failed")
	entries, _ := os.ReadDir(to.dir)
	if got, _ := os.ReadFile(filepath.Join(to.dir, "a (1).bin")); string(got) != "one" || len(entries) != 3 {
		t.Errorf("the folder has %v, and the first file %q", entries, got)
	}
}

func TestOpenFileIsOfferedAgainAsItIs(t *testing.T) {
	n, content := startNode(t), randomContent(4*block)
	from, to := n.ready(t, Options{}), startSaver(t, n, t.TempDir())
	path := filepath.Join(t.TempDir(), "a.bin")
	check(t, os.WriteFile(path, content, 0o600))
	file, err := os.Open(path)
	check(t, err)
	defer file.Close()
	file.Seek(7, io.SeekStart)
	_, err = from.SendStream(testContext(t), to.Address(), file, StreamOptions{Size: 3 * block})
	wantInterrupted(t, err, "size-mismatch")
	next(t, to.results)
	_, err = from.SendStream(testContext(t), to.Address(), file, StreamOptions{})
	check(t, err)
	if got, _ := os.ReadFile(next(t, to.results).path); !bytes.Equal(got, content[7:]) {
		t.Errorf("saved %d bytes", len(got))
	}
}
