//go:build linux

package main

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

func init() {
	standaloneCases = append(standaloneCases,
		standaloneCase{"transfer", "chromium-chromium", busy, toPage(transferTo)},
		standaloneCase{"transfer", "chromium-command", busy, toCommand(transferTo)},
		standaloneCase{"transfer", "chromium-chromium-distant", busy, toPage(transferWithKills)})
	furtherCases = append(furtherCases,
		standaloneCase{"transfer", "chromium-command-distant", busy, toCommand(transferWithKills)})
}

// transferEnd is a page or the command.
type transferEnd struct {
	address string
	group   int                    // of its processes
	hash    func() (string, error) // of the whole stream; see page/transfer.js
	page    page
}

// withBrowser runs a browser at one end of the network for the duration of use.
func withBrowser(ctx context.Context, t *trial, k kind, at int, use func(*browser) error) (err error) {
	b, err := startBrowser(ctx, t.alive, k, t.network.Ends()[at], nil, newNews())
	if err != nil {
		return err
	}
	defer func() {
		t.note("page %d: %s", at, b.log())
		err = errors.Join(err, b.close())
	}()
	return use(b)
}

func withTransferPage(ctx context.Context, t *trial, at int, use func(transferEnd) error) error {
	return withBrowser(ctx, t, chrome, at, func(b *browser) error {
		e := transferEnd{group: b.group(), page: b.page, hash: func() (sum string, err error) {
			err = b.page.Call(ctx, "transfer.hash", &sum)
			return sum, err
		}}
		const open = "(url => import('/e2e/transfer.js').then(() => transfer.open(url)))"
		if err := b.page.Call(ctx, open, &e.address, t.url()); err != nil {
			return err
		}
		return use(e)
	})
}

// transferFunc sends a stream from a page to the receiver, and checks it.
type transferFunc func(ctx context.Context, t *trial, receiver transferEnd) error

func toPage(transfer transferFunc) func(context.Context, *trial) error {
	return func(ctx context.Context, t *trial) error {
		if err := t.node.start(ctx); err != nil {
			return err
		}
		return withTransferPage(ctx, t, 1, func(receiver transferEnd) error { return transfer(ctx, t, receiver) })
	}
}

func toCommand(transfer transferFunc) func(context.Context, *trial) error {
	return func(ctx context.Context, t *trial) error { return transferToCommand(ctx, t, transfer) }
}

func transferToCommand(ctx context.Context, t *trial, transfer transferFunc) error {
	if err := t.node.start(ctx); err != nil {
		return err
	}
	folder, err := os.MkdirTemp("", "saved-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	command := t.network.Ends()[1].Command(ctx, t.settings.hyroute, "listen", "--json", "--node", t.url(), "--save", folder)
	command.Stderr, command.SysProcAttr = &t.notes, &syscall.SysProcAttr{Setpgid: true}
	out, err := command.StdoutPipe()
	if err != nil {
		return err
	}
	if err := command.Start(); err != nil {
		return err
	}
	defer command.Wait()
	defer command.Process.Kill()
	var listening struct{ Address string }
	if err := json.NewDecoder(out).Decode(&listening); err != nil {
		return fmt.Errorf("hyroute listen: %w", err)
	}
	go io.Copy(io.Discard, out)
	hash := func() (string, error) { return blockHash(filepath.Join(folder, "random.bin")) }
	return transfer(ctx, t, transferEnd{address: listening.Address, group: command.Process.Pid, hash: hash})
}

func transferTo(ctx context.Context, t *trial, receiver transferEnd) error {
	size, limit := int64(2<<30), 30*time.Minute
	if t.settings.short {
		size, limit = 16<<20, 5*time.Minute
	}
	ctx, stop := context.WithTimeout(ctx, limit)
	defer stop()
	return withTransferPage(ctx, t, 0, func(sender transferEnd) error {
		start := time.Now()
		growth := watchGrowth(ctx, sender.group, receiver.group)
		cuts, err := streamWithCuts(ctx, t, sender.page, receiver.address, size)
		if err != nil {
			return err
		}
		sent, err := sender.hash()
		if err != nil {
			return err
		}
		took, grown := time.Since(start), growth()
		var chat []chatMessage
		if err := sender.page.Call(ctx, "transfer.chat", &chat); err != nil {
			return err
		}
		received, err := receiver.hash()
		if err != nil {
			return err
		}
		p99 := chatP99(chat, cuts)
		t.line.Sent, t.line.Received = len(chat), len(chat) // the call fails unless all were acknowledged
		t.seen["bytes"], t.seen["seconds"], t.seen["grownMB"], t.seen["chatP99Ms"] = size, int(took.Seconds()), grown, p99
		switch {
		case sent != received:
			return fmt.Errorf("sent bytes with the hash %s, received %s", sent, received)
		case t.settings.short:
		case slices.Max(grown) >= 128:
			return fmt.Errorf("sender and receiver grew by %v MB; the limit is 128", grown)
		case p99 >= 250:
			return fmt.Errorf("chat had a p99 of %d ms outside the cuts; the limit is 250", p99)
		}
		return nil
	})
}

// streamWithCuts cuts the direct path twice. The source is released in sixteenths, so that on any machine bytes cross
// each path in turn. It returns the Unix milliseconds from each cut until the direct path was back.
func streamWithCuts(ctx context.Context, t *trial, sender page, to string, size int64) (cuts [][2]int64, err error) {
	advance := func(allowed, reached int64, path string) error {
		t.note("waiting for %d/16 and the %s path", reached, path)
		return errors.Join(sender.Call(ctx, "transfer.allow", nil, size/16*allowed),
			sender.Call(ctx, "transfer.reached", nil, size/16*reached, path))
	}
	if err := sender.Call(ctx, "transfer.start", nil, to, size); err != nil {
		return nil, err
	}
	if err := advance(1, 0, "direct"); err != nil {
		return nil, err
	}
	for _, at := range []int64{3, 9} {
		if err := advance(at+1, at, "direct"); err != nil {
			return nil, err
		}
		cut := time.Now().UnixMilli()
		err := errors.Join(t.network.DropUDP(), advance(at+3, at+2, "relay"), t.network.PassUDP(), advance(at+4, at+2, "direct"))
		if err != nil {
			return nil, err
		}
		cuts = append(cuts, [2]int64{cut, time.Now().UnixMilli()})
	}
	return cuts, advance(16, 16, "direct")
}

// chatMessage has times in Unix milliseconds.
type chatMessage struct{ Sent, Acknowledged int64 }

// chatP99 is the time from send to acknowledgement, among the messages that were in flight during no cut.
func chatP99(chat []chatMessage, cuts [][2]int64) int64 {
	var delays []int64
	for _, m := range chat {
		if !slices.ContainsFunc(cuts, func(cut [2]int64) bool { return m.Acknowledged >= cut[0] && m.Sent <= cut[1] }) {
			delays = append(delays, m.Acknowledged-m.Sent)
		}
	}
	if len(delays) == 0 {
		return 0
	}
	slices.Sort(delays)
	return delays[len(delays)*99/100]
}

func blockHash(name string) (string, error) {
	file, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	for all := sha256.New(); ; {
		block := sha256.New()
		if n, err := io.Copy(block, io.LimitReader(file, 1<<20)); n == 0 || err != nil {
			return base64.StdEncoding.EncodeToString(all.Sum(nil)), err
		}
		all.Write(block.Sum(nil))
	}
}
