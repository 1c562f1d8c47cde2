package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hyroute/hyroute/internal/tokenuser"
)

// userFile names the user to whom a store's state belongs. It is absent until a run has had a token.
const userFile = "user"

// firstTokenTime is how long Connect waits for the token that shows whose store it opens.
const firstTokenTime = 5 * time.Second

// bindToUser ties the runtime and its store to the user of their first token, so that nothing pending leaves as another
// user's, or reaches one. It makes TokenFunc fail for the tokens of others. resumes says that the store has state.
func (o *Options) bindToUser(ctx context.Context, resumes bool) (*tokenuser.Owner, error) {
	stored, err := readUser(o.Store, resumes)
	if err != nil {
		return nil, cannotOpen(o.Store, err)
	}
	owner := tokenuser.NewOwner(stored, userWriter(o.Store))
	source, token := o.TokenFunc, o.Token
	if source != nil && o.Store != "" {
		token = firstToken(ctx, source)
	}
	err = owner.Check(token)
	if errors.Is(err, tokenuser.ErrOtherUser) || stored != (tokenuser.Mark{}) && source == nil && token == "" {
		err = fmt.Errorf("it belongs to the user %q; pass that user's token, or give each user a store", stored.Value)
	}
	if err != nil {
		return nil, &Error{Code: NotStored, Err: fmt.Errorf("%s: %w", o.Store, err)}
	}
	if source != nil {
		o.TokenFunc = func(ctx context.Context) (string, error) {
			token, err := source(ctx)
			if err != nil {
				return "", err
			}
			return token, owner.Check(token)
		}
	}
	return owner, nil
}

// firstToken returns a token, or "" if there is none in time. The next call of source reports a failure.
func firstToken(ctx context.Context, source func(context.Context) (string, error)) string {
	ctx, cancel := context.WithTimeout(ctx, firstTokenTime)
	defer cancel()
	tokens := make(chan string, 1)
	go func() { // a function that ignores ctx must not block Connect
		token, err := source(ctx)
		if err != nil {
			token = ""
		}
		tokens <- token
	}()
	select {
	case token := <-tokens:
		return token
	case <-ctx.Done():
		return ""
	}
}

// readUser returns the user of the store in dir. A store whose state was reset has none.
func readUser(dir string, resumes bool) (mark tokenuser.Mark, err error) {
	if dir == "" {
		return mark, nil
	}
	name := filepath.Join(dir, userFile)
	var text []byte
	if resumes {
		text, err = os.ReadFile(name)
	} else {
		err = os.Remove(name)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return mark, nil
	}
	if err != nil || len(text) == 0 { // a power failure may have left the file empty
		return mark, err
	}
	if err := json.Unmarshal(text, &mark); err != nil {
		return mark, fmt.Errorf("%s is damaged: %w", name, err)
	}
	return mark, nil
}

// userWriter returns the function that records the user of the store in dir.
func userWriter(dir string) func(tokenuser.Mark) error {
	return func(mark tokenuser.Mark) error {
		if dir == "" {
			return nil
		}
		text, err := json.Marshal(mark)
		if err != nil {
			return err
		}
		name := filepath.Join(dir, userFile)
		if err := os.WriteFile(name+".new", text, 0o600); err != nil {
			return err
		}
		return os.Rename(name+".new", name)
	}
}
