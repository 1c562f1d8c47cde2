package server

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
	"testing"
	"testing/iotest"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"

	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/queuestats"
	"github.com/hyroute/hyroute/node/internal/storage/archive"
	"github.com/hyroute/hyroute/node/internal/storage/durable"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

func configOf(changes ...func(*Config)) (c Config) {
	for _, change := range changes {
		change(&c)
	}
	return c
}

func exported(t *testing.T, from ...func(*Config)) []byte {
	t.Helper()
	var out bytes.Buffer
	_, err := Export(t.Context(), configOf(from...), &out, TransferOptions{})
	check(t, err)
	return out.Bytes()
}

func importInto(t *testing.T, content []byte, to ...func(*Config)) error {
	_, err := Import(t.Context(), configOf(to...), bytes.NewReader(content), TransferOptions{})
	return err
}

// storeRandomly leaves entries of all the broker's kinds, MQTT sessions, send IDs and messages for a peer, and removes
// some again so that the journal is compacted.
func (n *testNode) storeRandomly(random *rand.Rand, steps int) {
	b := n.broker()
	at := func(routing address.Routing) address.Destination {
		d := address.Destination{Routing: routing, Name: fmt.Sprint("d", random.IntN(3))}
		check(n.t, b.Create(broker.Address{Destination: d, Settings: n.Services().Resolver.Settings(d.Name)}))
		return d
	}
	for step := range steps {
		m := &broker.Message{QoS: 1, ID: fmt.Sprint(step), Body: make([]byte, 1+random.IntN(1<<random.IntN(22)))}
		m.Body[random.IntN(len(m.Body))] = byte(step)
		m.SetPriority(random.IntN(10))
		switch random.IntN(10) {
		case 0:
			id := broker.ID{Protocol: STOMP, User: fmt.Sprint(random.IntN(2)), Name: fmt.Sprint(random.IntN(2))}
			must(b.Subscription(id, broker.Settings{})).Bind(broker.Binding{Filter: at(address.Multicast).Name, QoS: 1})
		case 1:
			conn := n.dial(MQTT, "", false) // a persistent session, a filter and a QoS 2 message without its PUBREL
			fmt.Fprintf(conn, "\x10\x0d\x00\x04MQTT\x04\x00\x00\x00\x00\x01%c", 'A'+step%50)
			fmt.Fprint(conn, "\x82\x07\x00\x01\x00\x02d1\x01\x34\x07\x00\x02d2\x00\x02x\xe0\x00")
			must(io.ReadAll(conn))
		case 2:
			must(b.Purge(at(address.Anycast), random.IntN(8)))
		case 3:
			m.To = address.Destination{Routing: address.Anycast, Host: "peer.example", Name: "q"}
			fields := journal.Encoder{}.Strings(m.ID).Destination(m.To)
			b.Local().Admission().Accepted().Add(journal.Forward, broker.Encoded{Message: m}.AppendTo(fields))
			b.Local().Admission().Accepted().Add(journal.RequestID, fmt.Appendf(nil, "%16d", step))
		case 4:
			m.To = at(address.Anycast)
			check(n.t, b.Send(m.To, m))
			r := make(rejecter, 1)
			c := must(must(b.Queue(m.To)).Consume(r, broker.ConsumerOptions{}))
			c.Grant(1)
			(<-r).Reject()
			c.Close()
		case 5, 6:
			m.To, m.Retain = at(address.Multicast), random.IntN(2) == 0
			check(n.t, b.Send(m.To, m))
		default:
			if m.To = at(address.Anycast); random.IntN(3) == 0 {
				m.DeliverAt = time.Now().Add(time.Hour).UnixMilli()
			}
			check(n.t, b.Send(m.To, m))
		}
	}
}

type rejecter chan *broker.Delivery

func (r rejecter) Deliver(d *broker.Delivery) { r <- d }

// contents starts a node and describes what it has loaded. The journal's size covers what the broker does not show.
func contents(t *testing.T, where ...func(*Config)) string {
	n := start(t, "", where...)
	defer n.Close()
	return n.contents()
}

func (n *testNode) contents() string {
	b := n.broker()
	lines := []string{n.PeerID(), fmt.Sprint("live bytes: ", b.Local().Journal().Stats().LiveBytes)}
	describe := func(messages []*broker.Message) {
		for _, m := range messages {
			lines[len(lines)-1] += fmt.Sprintf(" %s:%.4x", m.ID, sha256.Sum256(broker.Encoded{Message: m}.AppendTo(nil)))
		}
	}
	for _, s := range b.States() {
		if lines = append(lines, fmt.Sprint(s)); s.At.Routing == address.Anycast {
			messages, _, err := b.Peek(s.At, 0)
			check(n.t, err)
			describe(messages)
		} else {
			describe(b.Retained(s.At.Name, false))
		}
	}
	for _, s := range b.Subscriptions() {
		s.Figures = queuestats.Figures{Bytes: s.Figures.Bytes} // the others change with time
		lines = append(lines, fmt.Sprint(s))
		describe(must(b.Subscription(s.ID, broker.Settings{})).Browse())
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// generated returns a stopped node with random contents.
func generated(t *testing.T, seed uint64, steps int) func(*Config) {
	folder := withData(t.TempDir())
	n := start(t, "", folder)
	n.storeRandomly(rand.New(rand.NewPCG(seed, 0)), steps)
	n.Close()
	return folder
}

func sameContents(t *testing.T, got, want string) {
	if t.Helper(); got != want {
		t.Fatalf("the target has\n%s\nand the source\n%s", got, want)
	}
}

func TestTransferKeepsEverything(t *testing.T) {
	tier.Integration(t)
	for seed := range tier.EachSeed(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			source, target := generated(t, seed, 30*int(seed)), withData(filepath.Join(t.TempDir(), "new"))
			otherDomain := func(c *Config) { c.Domain = "example.org" }
			check(t, importInto(t, exported(t, source), target, otherDomain))
			sameContents(t, contents(t, target, otherDomain), contents(t, source))
		})
	}
}

func TestTransferThroughExternalNATS(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	source, external, back := generated(t, 7, 80), externalNATS(t), withData(t.TempDir())
	content := exported(t, source)
	_, err := Export(t.Context(), configOf(external), io.Discard, TransferOptions{})
	contains(t, fmt.Sprint(err), "nothing is stored for the domain localhost")

	// A node that has run without clients leaves the target empty.
	n := start(t, "", external)
	eventually(t, "the running node is noticed", func() bool { // a busy machine can keep it silent for a while
		_, err := Export(t.Context(), configOf(external), io.Discard, TransferOptions{})
		return errors.Is(err, errNodeRunning)
	})
	n.Close()
	check(t, importInto(t, content, external))
	want := contents(t, source)
	sameContents(t, contents(t, external), want)
	check(t, importInto(t, exported(t, external), back))
	sameContents(t, contents(t, back), want)
}

func TestTransferFromOneNodeToThreeAndBack(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	source, addresses := generated(t, 8, 80), ports.Reserve(t, 3)
	var members []func(*Config)
	for i := range addresses {
		members = append(members, asMember(addresses, i, t.TempDir()))
	}
	assisted := func(leader int, assist func(context.Context, Config) error, lead func() error) {
		ctx, cancel := context.WithCancel(t.Context())
		var group sync.WaitGroup
		for _, member := range slices.Delete(slices.Clone(members), leader, leader+1) {
			group.Go(func() {
				if err := assist(ctx, configOf(member)); err != nil {
					t.Error("assist:", err)
				}
			})
		}
		defer group.Wait()
		time.AfterFunc(5*timeouts.Long, cancel)
		if err := lead(); err != nil {
			cancel()
			t.Fatal(err)
		}
	}
	content, want := exported(t, source), contents(t, source)
	assisted(0, AssistImport, func() error { return importInto(t, content, members[0]) })

	nodes := make([]*testNode, len(members))
	var group sync.WaitGroup
	for i := range nodes {
		group.Go(func() { nodes[i] = start(t, "", members[i]) })
	}
	if group.Wait(); t.Failed() {
		return
	}
	sameContents(t, nodes[slices.IndexFunc(nodes, (*testNode).ownsQueues)].contents(), want)
	for _, n := range nodes {
		group.Go(n.Close)
	}
	group.Wait()

	var out bytes.Buffer
	assisted(2, AssistExport, func() error {
		_, err := Export(t.Context(), configOf(members[2]), &out, TransferOptions{})
		return err
	})
	back := withData(t.TempDir())
	check(t, importInto(t, out.Bytes(), back))
	sameContents(t, contents(t, back), want)
}

func TestUnfinishedImportStartsNoNodeAndCanBeRepeated(t *testing.T) {
	tier.Integration(t)
	source := generated(t, 9, 100)
	content, want := exported(t, source), contents(t, source)
	for _, cut := range []int{20, 300, len(content) / 2, len(content) - 1} {
		// A copy of the folder, taken while the import waits for more input, is what a kill leaves.
		dir, killed := t.TempDir(), ""
		in := io.MultiReader(bytes.NewReader(content[:cut]), readerFunc(func([]byte) (int, error) {
			killed = copyFolder(t, dir)
			return 0, io.EOF
		}))
		_, err := Import(t.Context(), Config{DataDir: dir}, iotest.HalfReader(in), TransferOptions{})
		if !errors.Is(err, archive.ErrShort) {
			t.Fatal(err)
		}
		for _, dir := range []string{dir, killed} {
			contains(t, refusal(Config{DataDir: dir}), durable.ErrUnfinishedImport.Error())
			_, err = Export(t.Context(), Config{DataDir: dir}, io.Discard, TransferOptions{})
			contains(t, fmt.Sprint(err), durable.ErrUnfinishedImport.Error())
			check(t, importInto(t, content, withData(dir)))
			sameContents(t, contents(t, withData(dir)), want)
		}
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

func TestTransferRefusalsChangeNothing(t *testing.T) {
	tier.Integration(t)
	source, used := generated(t, 10, 20), generated(t, 11, 20)
	content, want := exported(t, source), contents(t, used)
	contains(t, fmt.Sprint(importInto(t, content, used)), durable.ErrNotEmpty.Error())
	sameContents(t, contents(t, used), want)

	export := func(c Config) string {
		_, err := Export(t.Context(), c, io.Discard, TransferOptions{})
		return fmt.Sprint(err)
	}
	running := start(t, "", source)
	contains(t, export(configOf(source)), "locked by another running node")
	running.Close()
	missing := filepath.Join(t.TempDir(), "typo")
	contains(t, export(Config{DataDir: missing}), "no node has stored anything")
	contains(t, fmt.Sprint(importInto(t, []byte("no archive"), used)), durable.ErrNotEmpty.Error())
	if _, err := os.Stat(missing); err == nil {
		t.Error("a refusal created the folder")
	}
	block := must(filepath.Glob(filepath.Join(configOf(used).DataDir, "jetstream/*/streams/*journal/msgs/*.blk")))
	check(t, os.Truncate(slices.Max(block), 100))
	contains(t, export(configOf(used)), "damaged")
}

func TestTransferWithoutTheKey(t *testing.T) {
	source := generated(t, 12, 5)
	var keyless bytes.Buffer
	must(Export(t.Context(), configOf(source), &keyless, TransferOptions{WithoutKey: true}))
	for content, o := range map[string]TransferOptions{
		keyless.String(): {}, string(exported(t, source)): {WithoutKey: true},
	} {
		before := start(t, "", withData(t.TempDir()))
		before.Close()
		must(Import(t.Context(), Config{DataDir: before.config.DataDir}, strings.NewReader(content), o))
		contains(t, contents(t, withData(before.config.DataDir)), before.PeerID())
	}
}

func TestImportIntoFullStorageFails(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	s := must(natsserver.NewServer(&natsserver.Options{
		Host: "127.0.0.1", Port: natsserver.RANDOM_PORT, NoSigs: true,
		JetStream: true, StoreDir: t.TempDir(), JetStreamMaxStore: 24 << 20,
	}))
	s.Start()
	t.Cleanup(s.Shutdown)
	eventually(t, "NATS runs", func() bool { return s.ReadyForConnections(time.Second) })
	small := func(c *Config) { c.NATS, c.ClusterTimeout = &NATS{URLs: []string{s.ClientURL()}}, timeouts.Short }
	large := start(t, "", withData(t.TempDir()))
	large.enqueue(slices.Repeat([]string{strings.Repeat("x", 1<<20)}, 30)...)
	large.Close()

	err := importInto(t, exported(t, withData(large.config.DataDir)), small)
	contains(t, fmt.Sprint(err), durable.ErrNoRoom.Error())
	contains(t, refusal(configOf(small)), durable.ErrUnfinishedImport.Error())
	source := generated(t, 13, 10)
	check(t, importInto(t, exported(t, source), small))
	sameContents(t, contents(t, small), contents(t, source))
}
