package environment

import (
	"context"
	"encoding/csv"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/internal/base/retry"
)

// maxPull limits the duration of an image pull, in multiples of StartTimeout.
const maxPull = 60

// pullImage pulls the pool's container image before the first worker starts. Otherwise `docker run` would pull it
// within the worker's start timeout, and an SDK image is larger than a gigabyte. Like `docker run`, it does not pull an
// image that is already present.
func (p *Pool) pullImage(ctx context.Context) error {
	name := p.choice.image
	if name == "" {
		return nil
	}
	docker := p.choice.command[0]
	if exec.CommandContext(ctx, docker, "image", "inspect", "--format", "{{.Id}}", name).Run() == nil {
		return nil
	}
	p.logInfo("the image " + name + " is not on this host yet: pulling it, which may take minutes")
	limit, cancel := context.WithTimeout(ctx, maxPull*p.c.StartTimeout)
	defer cancel()
	backoff := retry.Backoff{Min: 2 * firstPause, Max: lastPause}
	for n := 1; ; n++ {
		cmd := exec.CommandContext(limit, docker, "pull", "--quiet", name)
		cmd.WaitDelay = time.Second
		out, err := cmd.CombinedOutput()
		switch {
		case err == nil:
			p.logInfo("the image " + name + " has been pulled")
			return nil
		case ctx.Err() != nil:
			return nil // cancellation is not an error, as in slot
		case n == attempts || backoff.Wait(limit) != nil:
			return fmt.Errorf("environment %q: the image %s cannot be pulled: %w: %s; try `docker pull %s` on this host", p.c.ID, name, err, strings.TrimSpace(string(out)), name)
		}
	}
}

// logInfo writes a message to the job's log.
func (p *Pool) logInfo(text string) {
	if p.c.Log != nil {
		p.c.Log(fnapi.LogEntry{Time: time.Now(), Level: slog.LevelInfo, Message: text})
	}
}

// credentials returns the `docker run` arguments that give a container the current user's Google credentials, as Beam's
// own runners do. It mounts the gcloud directory, like Java's DockerEnvironmentFactory, and the file in
// GOOGLE_APPLICATION_CREDENTIALS, like Prism's environments.go.
func credentials(getenv func(string) string) (args []string) {
	mount := func(from, to string) bool {
		if _, err := os.Stat(from); err != nil {
			return false
		}
		if abs, err := filepath.Abs(from); err == nil {
			from = abs
		}
		// The option is a line of CSV (opts/mount.go of docker/cli).
		var line strings.Builder
		w := csv.NewWriter(&line)
		_ = w.Write([]string{"type=bind", "src=" + from, "dst=" + to})
		w.Flush()
		args = append(args, "--mount="+strings.TrimSpace(line.String()))
		return true
	}
	folder := getenv("CLOUDSDK_CONFIG")
	if home := getenv("HOME"); folder == "" && home != "" {
		folder = filepath.Join(home, ".config", "gcloud")
	}
	if folder != "" {
		mount(folder, "/root/.config/gcloud")
	}
	const variable, inside = "GOOGLE_APPLICATION_CREDENTIALS", "/docker_cred_file.json"
	if file := getenv(variable); file != "" && mount(file, inside) {
		args = append(args, "--env="+variable+"="+inside)
	}
	return args
}
