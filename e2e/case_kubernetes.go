//go:build linux

package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"debug/buildinfo"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/hyroute/hyroute/e2e/internal/cluster"
	"github.com/hyroute/hyroute/e2e/internal/pods"
	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

func init() {
	standaloneCases = append(standaloneCases, standaloneCase{"kubernetes", "native", waiting, runKubernetes})
}

// runKubernetes runs the image as deploy/kubernetes says, from a cold start through a rolling restart under traffic.
func runKubernetes(ctx context.Context, t *trial) error {
	const domain, manifests = "example.org", "deploy/kubernetes"
	ctx, stop := context.WithTimeout(ctx, 5*time.Minute)
	defer stop()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	dir, err := os.MkdirTemp("", "pods")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	secure, err := writeTLSSecret(filepath.Join(dir, "tls"), domain)
	if err := errors.Join(err, os.CopyFS(filepath.Join(dir, "config"), os.DirFS(manifests))); err != nil {
		return err
	}
	set := &pods.Set{
		Manifest: manifests + "/statefulset.yaml", Image: "bin/image", Network: t.network, Dir: dir, Log: &t.nodeLog,
		Secret:  map[string]string{"CLUSTER_SECRET": rand.Text() + rand.Text(), "JWT_SECRET": rand.Text() + rand.Text()},
		Volumes: map[string]string{"config": filepath.Join(dir, "config"), "tls": filepath.Join(dir, "tls")},
		Fail:    fail,
	}
	if err := set.Start(ctx); err != nil {
		return fmt.Errorf("cold start: %w", err)
	}
	t.seen["coldStartMs"] = t.since().Milliseconds()
	if err := checkLicenses(filepath.Join(dir, "root")); err != nil {
		return fmt.Errorf("the image's licences: %w", err)
	}
	service, err := net.Listen("tcp", lan.NodeIP+":0")
	if err != nil {
		return err
	}
	defer service.Close()
	go set.Serve(service, "https", secure)

	sign := exec.CommandContext(ctx, t.settings.hyroute, "token", "--config", manifests+"/node.yaml",
		"--user", "test", "--name", "c*", "--send", "#", "--consume", "#")
	sign.Env = []string{"JWT_SECRET=" + set.Secret["JWT_SECRET"]}
	token, err := sign.Output()
	if err != nil {
		return fmt.Errorf("hyroute token: %w", err)
	}
	clients := &cluster.Clients{Log: cluster.NewLog(t.begun)}
	defer clients.Close()
	options := host.Options{Domain: domain, Token: strings.TrimSpace(string(token))}
	if err := clients.StartAt(ctx, 12, options, func(int) string { return service.Addr().String() }); err != nil {
		return err
	}
	if err := errors.Join(clients.AwaitTraffic(ctx), set.RollingRestart(ctx), clients.AwaitTraffic(ctx)); err != nil {
		return fmt.Errorf("rolling restart: %w", errors.Join(err, context.Cause(ctx)))
	}
	relay, queue := clients.Log.TakeGaps()
	t.seen["relayGapMs"], t.seen["queueGapMs"] = relay.Milliseconds(), queue.Milliseconds()
	return errors.Join(clients.Finish(ctx), judgeCluster(t, clients.Log), context.Cause(ctx))
}

// checkLicenses checks that an unpacked image has the project's licence, and a notice for each module of its binary.
func checkLicenses(root string) error {
	build, err := buildinfo.ReadFile(filepath.Join(root, "hyroute"))
	if err != nil {
		return err
	}
	notices, err := os.ReadFile(filepath.Join(root, "licenses/THIRD-PARTY-LICENSES"))
	if err != nil {
		return err
	}
	for _, module := range build.Deps {
		if !strings.Contains(string(notices), "==== "+module.Path+" "+module.Version+":") {
			return fmt.Errorf("%s has no notice", module.Path)
		}
	}
	_, err = os.Stat(filepath.Join(root, "licenses/LICENSE"))
	return err
}

// writeTLSSecret fills a folder as Kubernetes mounts a TLS secret, and returns settings that trust its certificate.
func writeTLSSecret(folder, domain string) (*tls.Config, error) {
	c, err := newCertificate(domain)
	if err != nil {
		return nil, err
	}
	chain, errChain := os.ReadFile(c.file)
	key, errKey := os.ReadFile(c.keyFile)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(chain)
	return &tls.Config{ServerName: domain, RootCAs: roots}, errors.Join(errChain, errKey, os.Mkdir(folder, 0o755),
		os.WriteFile(folder+"/tls.crt", chain, 0o644), os.WriteFile(folder+"/tls.key", key, 0o644))
}
