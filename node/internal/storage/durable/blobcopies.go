package durable

import (
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/hyroute/hyroute/node/internal/storage/blob"
)

const (
	sizeWait = 500 * time.Millisecond // a member that takes longer is left out of that measurement
	listWait = 30 * time.Second

	presenceWait = 2 * time.Second // a member that takes longer is scrubbed in a later round
)

// BlobCopies implements blob.Files for a member of an embedded cluster. The copies differ, because NATS writes their
// files again at different times, and a replaced member has none of the earlier waste.
type BlobCopies struct {
	*BlobFiles
	Conn    *nats.Conn
	Subject string
	Member  string
	Members int

	current atomic.Pointer[func() bool] // as passed to Serve
	largest string                      // the member with the largest copy at the last call of Size
}

// A filesQuestion asks all other members for the size of their files, or one or all for the list.
type filesQuestion struct {
	From   string `json:"from"`
	ListOf string `json:"listOf,omitempty"`
	// ListAll asks each member whose copy is up to date for its list.
	ListAll bool `json:"listAll,omitempty"`
}

type filesAnswer struct {
	Member string      `json:"member"`
	Size   int64       `json:"size"`
	Files  []blob.File `json:"files,omitempty"`
	Listed bool        `json:"listed,omitempty"` // Files is the list, also if it is empty
}

// Serve answers the other members until the connection closes. While current returns false, the member reports no size,
// because packing would not shrink a copy that is out of date.
func (c *BlobCopies) Serve(current func() bool) error {
	c.current.Store(&current)
	_, err := c.Conn.Subscribe(c.Subject, func(m *nats.Msg) {
		var q filesQuestion
		if json.Unmarshal(m.Data, &q) != nil || q.From == c.Member || q.ListOf != "" && q.ListOf != c.Member {
			return
		}
		if answer, err := c.answer(q, current()); err == nil {
			_ = m.Respond(answer) // the owner asks again
		}
	})
	return err
}

func (c *BlobCopies) answer(q filesQuestion, current bool) (_ []byte, err error) {
	a := filesAnswer{Member: c.Member}
	if q.ListOf != "" || q.ListAll && current {
		a.Listed = true
		a.Files, err = c.BlobFiles.List(context.Background())
	} else if current {
		a.Size, err = c.BlobFiles.Size(context.Background())
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(a)
}

// Replicated implements blob.Files.
func (c *BlobCopies) Replicated() bool { return true }

// Size implements blob.Files.
func (c *BlobCopies) Size(ctx context.Context) (int64, error) {
	answers, err := c.ask(ctx, filesQuestion{From: c.Member}, c.Members-1, sizeWait)
	if err != nil {
		return 0, err
	}
	size, err := c.BlobFiles.Size(ctx)
	c.largest = c.Member
	for _, a := range answers {
		if a.Size > size {
			size = a.Size
			c.largest = a.Member
		}
	}
	return size, err
}

// List implements blob.Files.
func (c *BlobCopies) List(ctx context.Context) ([]blob.File, error) {
	if c.largest == c.Member {
		return c.BlobFiles.List(ctx)
	}
	answers, err := c.ask(ctx, filesQuestion{From: c.Member, ListOf: c.largest}, 1, listWait)
	if err != nil {
		return nil, err
	}
	if len(answers) == 0 {
		return nil, fmt.Errorf("the member %s has not listed the files of its closed logs", c.largest)
	}
	return answers[0].Files, nil
}

// ListCopies implements blob.Files.
func (c *BlobCopies) ListCopies(ctx context.Context) (copies map[string][]blob.File, total int, err error) {
	// Listing may take long, so a quick question first shows whose answers are worth waiting for.
	present, err := c.ask(ctx, filesQuestion{From: c.Member}, c.Members-1, presenceWait)
	if err != nil {
		return nil, 0, err
	}
	answers, err := c.ask(ctx, filesQuestion{From: c.Member, ListAll: true}, len(present), listWait)
	if err != nil {
		return nil, 0, err
	}
	copies = map[string][]blob.File{}
	for _, a := range answers {
		if a.Listed {
			copies[a.Member] = a.Files
		}
	}
	if current := c.current.Load(); current != nil && (*current)() {
		copies[c.Member], err = c.BlobFiles.List(ctx)
	}
	return copies, c.Members, err
}

// ask returns the answers that come in time, at most count.
func (c *BlobCopies) ask(
	ctx context.Context, q filesQuestion, count int, wait time.Duration,
) (answers []filesAnswer, err error) {
	question, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	inbox, err := c.Conn.SubscribeSync(c.Conn.NewInbox())
	if err != nil {
		return nil, err
	}
	defer inbox.Unsubscribe()
	if err := c.Conn.PublishRequest(c.Subject, inbox.Subject, question); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for len(answers) < count {
		m, err := inbox.NextMsgWithContext(ctx)
		if err != nil {
			break
		}
		var a filesAnswer
		if json.Unmarshal(m.Data, &a) == nil {
			answers = append(answers, a)
		}
	}
	return answers, nil
}
