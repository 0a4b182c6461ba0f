//go:build integration

package upgrade

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/test/program"
)

// self is the path of this package in the module.
const self = "internal/test/system/upgrade"

// version is the weir command and the command job of one version.
type version struct{ name, weir, job string }

// buildNow builds today's version.
func buildNow(t *testing.T) version {
	t.Helper()
	return version{"today's version", program.Path(t, "cmd/weir"), program.Path(t, self+"/job")}
}

// testedReleases returns the latest release, because a cluster is upgraded from one release to the next. With
// WEIR_ALL_RELEASES=1, it returns all.
func testedReleases(t *testing.T) []release {
	t.Helper()
	all := releases(t)
	if os.Getenv("WEIR_ALL_RELEASES") == "1" {
		return all
	}
	args := []string{"rev-list", "--topo-order", "--max-count=1"}
	for _, r := range all {
		args = append(args, string(r))
	}
	commit, err := exec.CommandContext(t.Context(), "git", args...).CombinedOutput()
	for _, r := range all {
		if err == nil && strings.HasPrefix(string(commit), string(r)) {
			return []release{r}
		}
	}
	t.Fatalf("finding the latest of the releases %v in the git history: %v\n%s", all, err, commit)
	return nil
}

// buildRelease builds a release from the git history, with today's source of the command job. That the source compiles
// there shows that it calls nothing new.
//
// If WEIR_CACHE names a directory, the programs stay in its folder releases/COMMIT. The name of the job's program has a
// hash of its source.
func buildRelease(t *testing.T, r release) version {
	t.Helper()
	w := workspace{t: t, dir: t.TempDir()}
	cache := t.TempDir()
	if dir := os.Getenv("WEIR_CACHE"); dir != "" {
		var err error
		cache, err = filepath.Abs(filepath.Join(dir, "releases", string(r)))
		w.must(errors.Join(err, os.MkdirAll(cache, 0o755)))
	}
	sources, hash := jobSources(w)
	v := version{"release " + string(r), filepath.Join(cache, "weir"), filepath.Join(cache, hash, "job")}

	extracted := false
	for path, pkg := range map[string]string{v.weir: "cmd/weir", v.job: self + "/job"} {
		if _, err := os.Stat(path); err == nil {
			continue
		}
		if !extracted {
			extractRelease(w, r)
			for name, source := range sources {
				w.write(filepath.Join(self, name), source)
			}
			extracted = true
		}
		// Another checkout may share the cache, so the program appears there in one step.
		staging, err := os.MkdirTemp(cache, "building") //nolint:usetesting // It is renamed into the cache, so it must be on that file system.
		w.must(err)
		t.Cleanup(func() { w.must(os.RemoveAll(staging)) })
		// Without a version, the release would count as newer than today's build. One in parentheses is older than all others.
		stamp := "-ldflags=-X main.release=v(" + string(r) + ")"
		build := program.Go(t.Context(), "build", "-trimpath", stamp, "-o", filepath.Join(staging, "program"), "./"+pkg)
		build.Dir = w.dir
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("building %s of %s: %v\n%s", pkg, v.name, err, out)
		}
		w.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.Rename(filepath.Join(staging, "program"), path)))
	}
	return v
}

// jobSources returns the files of this package that the command job consists of, and a hash of them.
func jobSources(w workspace) (sources map[string]string, hash string) {
	sources = map[string]string{}
	h := sha256.New()
	for _, pattern := range []string{"*.go", "job/*.go"} {
		files, err := filepath.Glob(pattern)
		w.must(err)
		for _, name := range files {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			data, err := os.ReadFile(name)
			w.must(err)
			sources[name] = string(data)
			fmt.Fprintf(h, "%q %q\n", name, data)
		}
	}
	return sources, fmt.Sprintf("%x", h.Sum(nil)[:8])
}

// extractRelease writes the tree of a release to the workspace, without the release's own version of this package.
func extractRelease(w workspace, r release) {
	archive := exec.CommandContext(w.t.Context(), "git", "archive", string(r))
	archive.Dir = root
	var stderr bytes.Buffer
	archive.Stderr = &stderr
	out, err := archive.StdoutPipe()
	w.must(err)
	w.must(archive.Start())
	if err := errors.Join(extract(out, w.dir), archive.Wait()); err != nil {
		w.t.Fatalf("git archive: %v\n%s", err, &stderr)
	}
	w.must(os.RemoveAll(w.path(self)))
}
