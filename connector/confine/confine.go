// Package confine restricts the files and buckets that the connectors of this process may access.
//
// An agent runs each SQL query and SQL job in a process of its own, which calls [Set] before it opens a table. Until
// then, and in every other program, nothing is restricted.
//
// Connectors check a path each time they use it, not once in a table's options. A check of the options would miss
// the files that a glob matches, that appear in a watched directory, or that the metadata of a lake table names.
//
// Invariants:
//
//  1. A local path is judged after resolving symbolic links and "..", as the kernel resolves them.
//  2. A protected file or directory is denied even if it is below an allowed location. It is also recognised under
//     another name, such as a hard link to a protected file or a bind mount.
//  3. On Linux, [Open] also checks the file that it actually opened, so replacing a link after the first check does
//     not help.
//  4. Temporary credentials from a catalog do not extend the allowed locations, and the process's own AWS credentials
//     sign only the requests to catalogs that [CheckSigning] allows.
//
// All functions may be called from any goroutine.
package confine

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/flow"
)

// ErrDenied is wrapped by every error about a location that the policy does not allow. It is a failure that
// restarting a job does not fix, and matches [fs.ErrPermission].
var ErrDenied error = &flow.Failure{Domain: flow.DomainUser, Message: "access denied", Cause: fs.ErrPermission}

// Anywhere is the entry of [Policy.Allow] that allows every location that is not protected.
const Anywhere = "*"

// Policy says which locations may be read and written. The zero value allows none.
type Policy struct {
	// Allow lists absolute directories, bucket URLs and the URLs of catalogs for [CheckSigning], or [Anywhere].
	Allow []string `json:"allow"`
	// Protect lists absolute paths of files and directories that are denied whatever Allow says.
	Protect []string `json:"protect"`
}

var current atomic.Pointer[Policy]

// Set applies a policy to this process; nil removes it. The caller must not change the policy afterwards.
func Set(p *Policy) { current.Store(p) }

// Active reports whether a policy applies to this process.
func Active() bool { return current.Load() != nil }

// CheckLocation returns an error if location is not a valid entry of [Policy.Allow].
func CheckLocation(location string) error {
	switch dir, local := localPath(location); {
	case location == Anywhere:
	case !local:
		_, _, _, err := object.Split(location)
		return err
	case !filepath.IsAbs(dir):
		return fmt.Errorf("%q must be an absolute path, the URL of a bucket, or %q", location, Anywhere)
	}
	return nil
}

// localPath returns the path that a location names, and reports whether it is on the local file system.
func localPath(location string) (path string, local bool) {
	path = strings.TrimPrefix(location, "file://")
	return path, !object.IsURL(path)
}

// Check returns an error if this process may not access a local path, which need not exist.
func Check(path string) error {
	if p := current.Load(); p != nil {
		return p.Check(path)
	}
	return nil
}

// Open is os.Open for a path that this process may access.
func Open(path string) (*os.File, error) {
	if err := Check(path); err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil || !Active() {
		return f, err
	}
	if opened, err := os.Readlink("/proc/self/fd/" + strconv.Itoa(int(f.Fd()))); err == nil {
		if err := Check(strings.TrimSuffix(opened, " (deleted)")); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	return f, nil
}

// ReadFile is os.ReadFile for a path that this process may access.
func ReadFile(path string) ([]byte, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(f)
	return data, errors.Join(err, f.Close())
}

// Check returns an error if the policy denies a local path, which need not exist.
func (p *Policy) Check(path string) error {
	resolved, err := resolve(path)
	if err != nil {
		return fmt.Errorf("%w to %q: %w", ErrDenied, path, err)
	}
	if p.protects(resolved) {
		if !filepath.IsAbs(path) {
			return fmt.Errorf("%w to %q: on a cluster, a relative path is inside the agent's data directory; use an absolute path", ErrDenied, path)
		}
		return fmt.Errorf("%w to %q: SQL cannot access the agent's keys, tokens, secrets or data directory", ErrDenied, path)
	}
	for _, location := range p.Allow {
		if location == Anywhere {
			return nil
		}
		if dir, local := localPath(location); local {
			if dir, err := resolve(dir); err == nil && below(resolved, dir) {
				return nil
			}
		}
	}
	return p.outside(path)
}

// outside returns the error for a location that no entry of Allow covers.
func (p *Policy) outside(location string) error {
	if len(p.Allow) == 0 {
		return fmt.Errorf("%w to %q: this agent allows SQL no files or buckets; add the location to sql.locations in the agent's configuration", ErrDenied, location)
	}
	return fmt.Errorf("%w to %q: it is not below %s, or a link leads out of there; move the data, or add the location to sql.locations in the agent's configuration",
		ErrDenied, location, strings.Join(p.Allow, " or "))
}

// protects reports whether a resolved path is a protected file, or is in a protected directory.
func (p *Policy) protects(resolved string) bool {
	var existing []fs.FileInfo
	for _, path := range p.Protect {
		if path, err := resolve(path); err == nil && below(resolved, path) {
			return true
		}
		if info, err := os.Stat(path); err == nil {
			existing = append(existing, info)
		}
	}
	for path := resolved; path != "/"; path = filepath.Dir(path) {
		if info, err := os.Stat(path); err == nil && slices.ContainsFunc(existing, func(e fs.FileInfo) bool { return os.SameFile(e, info) }) {
			return true
		}
	}
	return false
}

// below reports whether path is dir or is inside it. Both use slashes.
func below(path, dir string) bool {
	rest, ok := strings.CutPrefix(path, strings.TrimSuffix(dir, "/"))
	return ok && (rest == "" || rest[0] == '/')
}

// maxLinks is how many symbolic links Linux follows in one path.
const maxLinks = 40

// resolve returns the absolute path without symbolic links and "..". Unlike filepath.EvalSymlinks it accepts
// elements that do not exist yet, and follows a link to a file that would be created through it.
func resolve(path string) (string, error) {
	if !filepath.IsAbs(path) {
		wd, err := os.Getwd()
		if err != nil {
			return "", err
		}
		path = wd + "/" + path // filepath.Join would remove "link/.." without following the link
	}
	at := "/"
	rest := path
	links := 0
	for rest != "" {
		var name string
		name, rest, _ = strings.Cut(rest, "/")
		next := filepath.Join(at, name)
		if next == "/proc" {
			// It shows the environments of executors, which hold secrets, and its links do not say where they lead.
			return "", errors.New("SQL cannot access /proc")
		}
		target, err := os.Readlink(next)
		if err != nil { // not a link
			at = next
			continue
		}
		links++
		if links > maxLinks {
			return "", errors.New("the path has too many symbolic links")
		}
		rest = target + "/" + rest
		if filepath.IsAbs(target) {
			at = "/"
		}
	}
	return at, nil
}
