package environment

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/urn"
)

// dockerClient puts a program on the path that answers as the docker client does, whose containers are processes of this
// test. It returns what it was called with.
func dockerClient(t *testing.T, pull string) (calls func() []string) {
	t.Helper()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	script := fmt.Sprintf(`#!/bin/sh
echo "$@" >>'%[1]s/calls'
case $1 in
image) test -e '%[1]s/image' ;;
pull) %[3]s ;;
run)
	while [ "$1" != beam:1 ]; do shift; done
	shift
	FAKE_WORKER=work exec '%[2]s' "$@" ;;
esac
`, dir, exe, strings.ReplaceAll(pull, "IMAGE", "'"+dir+"/image'"))
	if err := os.WriteFile(filepath.Join(dir, "docker"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return func() []string {
		all, err := os.ReadFile(filepath.Join(dir, "calls"))
		if err != nil {
			t.Fatal(err)
		}
		return strings.Split(strings.TrimSpace(string(all)), "\n")
	}
}

// TestDocker: an image that isn't there is pulled before a worker's time to start begins, once, and containers have the Google
// credentials of who runs them.
func TestDocker(t *testing.T) {
	home := t.TempDir()
	gcloud, key := filepath.Join(home, ".config", "gcloud"), filepath.Join(home, "key,1.json")
	if err := os.MkdirAll(gcloud, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(key, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HOME", home)
	t.Setenv("CLOUDSDK_CONFIG", "")
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", key)
	e := environ(t, urn.EnvDocker, &pipepb.DockerPayload{ContainerImage: "beam:1"})
	calls := dockerClient(t, "touch IMAGE")
	for range 2 {
		p, stop := run(t, Config{Environment: e})
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		if _, err := p.Worker(ctx); err != nil {
			t.Fatal(err)
		}
		cancel()
		if err := stop(); err != nil {
			t.Fatal(err)
		}
	}
	var did []string
	for _, call := range calls() {
		verb, rest, _ := strings.Cut(call, " ")
		did = append(did, verb)
		if verb == "run" {
			for _, want := range []string{"--mount=type=bind,src=" + gcloud + ",dst=/root/.config/gcloud ",
				`--mount=type=bind,"src=` + key + `",dst=/docker_cred_file.json --env=GOOGLE_APPLICATION_CREDENTIALS=/docker_cred_file.json beam:1 --id=`} {
				if !strings.Contains(rest, want) {
					t.Errorf("a container runs with %s, not %s", rest, want)
				}
			}
		}
	}
	if got := strings.Join(did, " "); got != "image pull run image run" {
		t.Errorf("the docker client is called to %s", got)
	}
}

// TestNoImage: an image that can't be had is said with its name and the client's own words.
func TestNoImage(t *testing.T) {
	calls := dockerClient(t, "echo no such host >&2; exit 1")
	p, stop := run(t, Config{Environment: environ(t, urn.EnvDocker, &pipepb.DockerPayload{ContainerImage: "beam:1"})})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := p.Worker(ctx)
	if err == nil || !strings.Contains(err.Error(), "the image beam:1 cannot be pulled: exit status 1: no such host") {
		t.Error(err)
	}
	if err := stop(); err == nil {
		t.Error("Run ends well")
	}
	if all := calls(); len(all) != 1+attempts {
		t.Errorf("%q", all)
	}
}
