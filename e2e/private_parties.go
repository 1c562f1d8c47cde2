//go:build linux

package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

const (
	eventReceived = "received" // a party got this text
	streamName    = 60         // so many of a stream's first bytes are its name
)

// An order is the argument of a call to a party.
type order struct {
	URL        string            `json:"url"`
	Name       string            `json:"name"`
	Seed       [32]byte          `json:"seed"`
	Encryption string            `json:"encryption,omitempty"`
	Pins       map[string]string `json:"pins,omitempty"`

	Way  string `json:"way"` // message, request or stream
	To   string `json:"to"`
	Text string `json:"text"`

	Room        string `json:"room"`
	Secret      string `json:"secret,omitempty"`
	DirectLimit int    `json:"directLimit"`
}

// A party is one runtime of the private case. It keeps its name and key from one phase to the next.
type party struct {
	name string
	key  *identity.Key
	told *news
	end  end // nil for one in this process
	// do makes a call of page/party.js. failure is the error code of a send.
	do func(ctx context.Context, method string, o order) (failure string, err error)
}

func newParty(name string) *party {
	var seed [32]byte
	rand.Read(seed[:])
	key, _ := identity.FromSeed(seed[:]) // the size is right
	p := &party{name: name, key: key, told: newNews()}
	p.do = (&nativeParty{told: p.told}).do
	return p
}

func (p *party) address() string { return "hyperty://" + partyDomain + "/" + p.name }

func (p *party) runtime() string { return "runtime://" + partyDomain + "/" + p.key.ID() }

func (p *party) startOrder(url string) order {
	return order{URL: url, Name: p.name, Seed: [32]byte(p.key.Seed())}
}

func protection(encrypted bool) string {
	if encrypted {
		return "encrypted"
	}
	return "plain"
}

// eachParty calls do for all parties at once.
func eachParty(parties []*party, do func(*party) error) error {
	failures := make([]error, len(parties))
	var calls sync.WaitGroup
	for i, p := range parties {
		calls.Go(func() {
			if err := do(p); err != nil {
				failures[i] = fmt.Errorf("%s: %w", p.name, err)
			}
		})
	}
	calls.Wait()
	return errors.Join(failures...)
}

// startParties starts a party of each kind. The caller closes their ends, also after an error.
func (st *stage) startParties(ctx context.Context, kinds ...kind) (parties []*party, err error) {
	places := map[*party]*lan.End{}
	for i, k := range kinds {
		parties = append(parties, newParty(string(k)))
		places[parties[i]] = st.places[i%len(st.places)]
	}
	folder, err := os.MkdirTemp("", "parties-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)
	if err := bundleParties(ctx, st.settings, folder); err != nil {
		return nil, err
	}
	start := func(p *party) error {
		if kind(p.name) == program {
			return nil
		}
		p.do = func(ctx context.Context, method string, o order) (failure string, err error) {
			if method == "send" {
				return failure, p.end.call(ctx, method, &failure, o)
			}
			return "", p.end.call(ctx, method, nil, o)
		}
		return st.startParty(ctx, p, places[p], folder)
	}
	for _, p := range parties { // browsers that start together on few cores miss their time limits
		if err := start(p); err != nil {
			return parties, fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return parties, nil
}

func (st *stage) startParty(ctx context.Context, p *party, at *lan.End, bundles string) error {
	source, err := os.ReadFile(filepath.Join(bundles, "party-page.js"))
	if err != nil {
		return err
	}
	switch script := "(() => {" + string(source) + "})()"; kind(p.name) {
	case edge:
		w, err := startWorker(ctx, st.alive, st.settings, at, filepath.Join(bundles, "worker", "wrangler.json"))
		if err != nil {
			return err
		}
		o := &object{workerd: w, told: p.told}
		p.end = o
		return o.wake(ctx)
	case webkit:
		w, err := startWebKit(ctx, st.alive, st.settings, at, p.told)
		if err != nil {
			return err
		}
		p.end = w
		return w.call(ctx, "evaluate", nil, script)
	default:
		b, err := startBrowser(ctx, st.alive, kind(p.name), at, nil, p.told)
		if err != nil {
			return err
		}
		p.end = b
		return b.page.Eval(ctx, script, nil)
	}
}

// bundleParties writes party-page.js and the project worker/ into a folder. Both contain Yjs and its provider.
func bundleParties(ctx context.Context, s settings, folder string) error {
	config, err := os.ReadFile(filepath.Join(s.workerd, "end.wrangler.json"))
	if err != nil {
		return err
	}
	web, err := filepath.Abs(s.web)
	if err == nil {
		err = os.CopyFS(folder, pages)
	}
	if err != nil {
		return err
	}
	esbuild := exec.CommandContext(ctx, filepath.Join(web, "../node_modules/.bin/esbuild"),
		"party-page=page/party-page.js", "worker/end=page/party-object.js", "--outdir=.", "--bundle", "--minify",
		"--format=esm", "--log-level=error", "--alias:hyroute/yjs="+filepath.Join(web, "yjs.js"),
		`--define:import.meta.url=""`, "--external:/hyroute.js",
		"--external:hyroute/cloudflare", "--external:cloudflare:workers")
	esbuild.Dir, esbuild.Stderr = folder, os.Stderr
	esbuild.Env = append(os.Environ(), "NODE_PATH="+filepath.Join(web, "../node_modules"))
	if err := esbuild.Run(); err != nil {
		return fmt.Errorf("bundle the parties: %w", err)
	}
	return os.WriteFile(filepath.Join(folder, "worker", "wrangler.json"), config, 0o666)
}
