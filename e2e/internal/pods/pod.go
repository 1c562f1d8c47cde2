//go:build linux

package pods

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/lan"
	"github.com/hyroute/hyroute/internal/testbed/process"
)

// A pod is one run of the container, at an IP address that no other run has.
type pod struct {
	name    string
	host    *lan.End
	process process.Process
	ready   atomic.Bool
	stop    context.CancelFunc // ends the probes
}

// enterContainer takes the host name, the root, and three arguments for each mount. The command follows "--".
const enterContainer = `set -e
hostname "$1"; root=$2; shift 2
for ((i = 1; i <= $#; i += 3)); do
  [ "${!i}" != -- ] || break
  target=$root${@:i+1:1}
  if [ -d "${!i}" ]; then mkdir -p "$target"; else touch "$target"; fi
done
mount --bind -o ro "$root" "$root"
while [ "$1" != -- ]; do mount --rbind -o "$3" "$1" "$root$2"; shift 3; done
shift; exec "$@"`

func (s *Set) command(ctx context.Context, p *pod) ([]string, error) {
	root := filepath.Join(s.Dir, "root")
	arguments := []string{
		"--mount", "--uts", "bash", "-c", enterContainer, "bash", p.name, root,
		"/proc", "/proc", "rw", s.hostsFile(), "/etc/hosts", "ro",
	}
	uid, gid, _ := strings.Cut(s.image.User, ":")
	if uid == "" || uid == "0" {
		return nil, fmt.Errorf("the image runs as %q, not as a user without privileges", s.image.User)
	}
	user := []string{"--setuid", uid, "--setgid", gid}
	// A sandbox made without root has one user, which can only be given another number.
	users, err := os.ReadFile("/proc/self/uid_map")
	oneUser := strings.HasSuffix(string(users), " 1\n")
	if oneUser {
		user = []string{"--map-user", uid, "--map-group", gid}
	}
	for _, m := range s.container.VolumeMounts {
		source, mode := s.Volumes[m.Name], "ro"
		if source == "" { // a claim, which begins as a new file system does
			source = filepath.Join(s.Dir, m.Name+"-"+p.name)
			err = errors.Join(err, os.MkdirAll(filepath.Join(source, "lost+found"), 0o755))
			if !oneUser {
				err = errors.Join(err, exec.Command("chown", s.image.User, source).Run())
			}
		}
		if !m.ReadOnly {
			mode = "rw"
		}
		arguments = append(arguments, source, m.MountPath, mode)
	}
	return p.host.Command(ctx, "unshare", slices.Concat(
		arguments, []string{"--", "env", "-i"}, s.image.Env, s.container.environment(p.name, s.Secret),
		[]string{"/usr/bin/unshare", "--root", root}, user, s.image.Entrypoint, s.container.Args,
	)...).Args, err
}

// watch runs a probe until ctx ends, and reports each success and each failure at or past the threshold.
func (p *pod) watch(ctx context.Context, c container, how probe, report func(ok bool)) {
	get := how.HTTPGet
	url := strings.ToLower(cmp.Or(get.Scheme, "HTTP")) + "://" + p.host.IP + c.port(get.Port) + get.Path
	client := http.Client{
		Timeout: seconds(how.TimeoutSeconds),
		// The kubelet checks no certificate.
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
	}
	for failures, ticks := 0, time.Tick(seconds(how.PeriodSeconds)); ctx.Err() == nil; <-ticks {
		failures++
		if response, err := client.Get(url); err == nil {
			if response.Body.Close(); response.StatusCode < http.StatusBadRequest {
				failures = 0
			}
		}
		if ctx.Err() == nil && (failures == 0 || failures >= how.FailureThreshold) {
			report(failures == 0)
		}
	}
}

// terminate fails unless the container exits cleanly within the grace period.
func (p *pod) terminate(grace time.Duration) error {
	p.stop()
	p.ready.Store(false)
	return p.process.Stop(syscall.SIGTERM, grace)
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }
