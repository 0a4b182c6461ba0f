package delta

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/restclient"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/lazyregexp"
)

// ErrNoTable is wrapped by the error for a location that contains no table.
var ErrNoTable = errors.New("there is no Delta table")

// errNoVersion is wrapped by the error for a version that the log cannot reconstruct.
var errNoVersion = errors.New("has no version")

// failed classifies an error by whether a retry may help.
func failed(err error) error {
	if _, ok := errors.AsType[*flow.Failure](err); ok || err == nil {
		return err
	}
	permanent := []error{ErrUnsupported, ErrNoTable, ErrConflict, errNoVersion, errNoFeed, store.ErrUnconditional, errors.ErrUnsupported,
		fs.ErrPermission, lake.ErrVector, restclient.ErrRefused}
	retryable := !slices.ContainsFunc(permanent, func(target error) bool { return errors.Is(err, target) })
	return &flow.Failure{Domain: flow.DomainExternal, Retryable: retryable, Cause: err}
}

// log reads and writes the transaction log of one table.
type log struct {
	lake.Store
	root string // the prefix of the paths of the table's files
	at   string // the table's location, for messages
	// headerOnly makes the states that are loaded lack the files of checkpoints.
	headerOnly bool
}

const logFolder = "_delta_log"

func open(ctx context.Context, location string) (*log, error) {
	st, root, err := lake.Open(ctx, location)
	if err != nil {
		return nil, fmt.Errorf("delta: %w", err)
	}
	return &log{Store: st, root: root, at: root}, nil
}

// entry returns the path of a file of the log.
func (l *log) entry(name string) string { return l.root + "/" + logFolder + "/" + name }

// resolve returns the path of a file that the log references by a URI.
func (l *log) resolve(uri string) (string, error) {
	path, err := url.PathUnescape(withoutFileScheme(uri))
	if strings.Contains(path, "://") {
		path = lake.Path(path)
	}
	switch {
	case err != nil:
		return "", fmt.Errorf("delta: the log of %s names the file %q, which is not a valid path: %w", l.at, uri, err)
	case !strings.Contains(path, "://") && !strings.HasPrefix(path, "/"):
		return l.root + "/" + path, nil
	case !strings.HasPrefix(path, l.root+"/"):
		return "", fmt.Errorf("delta: %s: %w: files outside the table's location, such as %s", l.at, ErrUnsupported, path)
	}
	return path, nil
}

func commitName(v version) string { return fmt.Sprintf("%020d.json", v) }

// commit is an entry of the log.
type commit struct {
	version version
	actions []action
	hash    uint64     // of the file's contents
	stat    lake.Entry // of the file, if the commit is to become a position
}

// readCommit reads a commit. The error wraps fs.ErrNotExist if the log does not have it.
func (l *log) readCommit(ctx context.Context, v version) (*commit, error) {
	data, err := l.Read(ctx, l.entry(commitName(v)))
	if err != nil {
		return nil, fmt.Errorf("delta: reading version %d of %s: %w", v, l.at, err)
	}
	actions, err := parseActions(data)
	if err != nil {
		return nil, fmt.Errorf("delta: version %d of %s cannot be read: %w", v, l.at, err)
	}
	return &commit{version: v, actions: actions, hash: xxh3.Hash(data)}, nil
}

// timestamp returns the in-commit timestamp in Unix milliseconds, or 0.
func (c *commit) timestamp() int64 {
	for _, a := range c.actions {
		var info struct {
			InCommitTimestamp int64 `json:"inCommitTimestamp"`
		}
		if a.CommitInfo != nil && json.Unmarshal(a.CommitInfo, &info) == nil {
			return info.InCommitTimestamp
		}
	}
	return 0
}

// listing has the files of a log.
type listing struct {
	commits     map[version]time.Time // the modification times
	checkpoints map[version][]string  // the parts of one complete checkpoint
}

// uuidNamed matches the name of a V2 checkpoint, after its version.
var uuidNamed = lazyregexp.New(`^checkpoint\.[0-9a-fA-F-]{36}\.(json|parquet)$`)

// newListing sorts the entries of a log's directory by kind, and ignores all but commits and complete checkpoints.
func newListing(entries []lake.Entry) *listing {
	all := &listing{commits: map[version]time.Time{}, checkpoints: map[version][]string{}}
	type multipart struct {
		version
		parts int
	}
	incomplete := map[multipart][]string{}
	for _, e := range entries {
		number, kind, _ := strings.Cut(e.Name, ".")
		n, err := strconv.ParseUint(number, 10, 63)
		if err != nil || len(number) != 20 {
			continue
		}
		v := version(n)
		part := 0
		parts := 0
		switch _, err := fmt.Sscanf(kind, "checkpoint.%d.%d.parquet", &part, &parts); {
		case kind == "json":
			all.commits[v] = e.Modified
		case kind == "checkpoint.parquet", uuidNamed.MatchString(kind):
			all.checkpoints[v] = []string{e.Name}
		case err == nil && kind == fmt.Sprintf("checkpoint.%010d.%010d.parquet", part, parts):
			k := multipart{v, parts}
			if incomplete[k] = append(incomplete[k], e.Name); len(incomplete[k]) == parts {
				all.checkpoints[v] = incomplete[k]
			}
		}
	}
	return all
}

// latest returns the highest version, or newest if the log is empty.
func (all *listing) latest() version {
	return slices.Max(slices.AppendSeq(slices.AppendSeq([]version{newest}, maps.Keys(all.commits)), maps.Keys(all.checkpoints)))
}

// checkpointFor returns the version of the latest checkpoint up to v, or newest if there is none.
func (all *listing) checkpointFor(v version) version {
	found := newest
	for n := range all.checkpoints {
		if n <= v {
			found = max(found, n)
		}
	}
	return found
}

// missing returns the error for a version that cannot be loaded because the log lacks the commit absent.
func (l *log) missing(all *listing, v, absent version) error {
	switch latest := all.latest(); {
	case v > latest:
		return fmt.Errorf("delta: %s %w %d: its latest version is %d", l.at, errNoVersion, v, latest)
	case v < latest:
		return fmt.Errorf("delta: %s %w %d any more, because its log was cleaned up; request a later version, up to %d",
			l.at, errNoVersion, v, latest)
	}
	return fmt.Errorf("delta: %s %w %d in its log, and no checkpoint after it; restore the missing file %s",
		l.at, errNoVersion, absent, l.entry(commitName(absent)))
}

// load returns a version of the table. If until is set, that is the version that was current then.
func (l *log) load(ctx context.Context, v version, until time.Time) (*state, error) {
	for attempt := 1; ; attempt++ {
		// A log cleanup may delete a file between the listing and its use.
		s, err := l.loadOnce(ctx, v, until)
		if attempt == 3 || !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errNoVersion) && !errors.Is(err, errStale) {
			return s, err
		}
	}
}

// list returns the files of the log from a version on.
func (l *log) list(ctx context.Context, from version) (*listing, error) {
	entries, err := l.List(ctx, l.root+"/"+logFolder, fmt.Sprintf("%020d", from))
	if err != nil {
		return nil, fmt.Errorf("delta: listing the log of %s: %w", l.at, err)
	}
	return newListing(entries), nil
}

// listFor returns the files that [log.load] needs. It skips those before the last checkpoint if it can.
func (l *log) listFor(ctx context.Context, v version, until time.Time) (*listing, error) {
	last, err := l.lastCheckpoint(ctx)
	if err != nil {
		return nil, err
	}
	if last > 0 && until.IsZero() && (v == newest || v >= last) {
		if recent, err := l.list(ctx, last); err != nil || recent.checkpoints[last] != nil {
			return recent, err
		}
	}
	return l.list(ctx, 0)
}

func (l *log) loadOnce(ctx context.Context, v version, until time.Time) (*state, error) {
	all, err := l.listFor(ctx, v, until)
	if err != nil {
		return nil, err
	}
	if v, err = l.versionOf(ctx, all, v, until); err != nil {
		return nil, err
	}
	return l.loadVersion(ctx, all, v)
}

// versionOf resolves the arguments of [log.load] to a number.
func (l *log) versionOf(ctx context.Context, all *listing, v version, until time.Time) (version, error) {
	switch {
	case all.latest() == newest:
		return 0, fmt.Errorf("delta: %w at %s; check the path, or create the table", ErrNoTable, l.at)
	case !until.IsZero():
		return l.versionAt(ctx, all, until)
	case v == newest:
		return all.latest(), nil
	}
	return v, nil
}

func (l *log) loadVersion(ctx context.Context, all *listing, v version) (_ *state, err error) {
	base := all.checkpointFor(v)
	at := position{Version: v, anchor: commitName(v)}
	for n := base + 1; n <= v; n++ {
		if _, ok := all.commits[n]; !ok {
			return nil, l.missing(all, v, n)
		}
	}
	first := base + 1
	if _, ok := all.commits[v]; ok {
		first = min(first, v) // A checkpoint lacks the commit's hash and timestamp.
	} else {
		at.anchor = all.checkpoints[v][0]
	}
	if at.stat, err = l.Stat(ctx, l.entry(at.anchor)); err != nil {
		return nil, fmt.Errorf("delta: reading version %d of %s: %w", v, l.at, err)
	}
	s := newState()
	for _, name := range all.checkpoints[base] {
		if err := l.readCheckpoint(ctx, name, s); err != nil {
			return nil, err
		}
	}
	for n := first; n <= v; n++ {
		c, err := l.readCommit(ctx, n)
		if err != nil {
			return nil, err
		}
		at.Hash, s.timestamp = c.hash, c.timestamp()
		if n > base {
			s.reconcile(c.actions)
		}
	}
	at.Table = s.metaData.ID
	s.position = at
	if err := l.verify(ctx, at); err != nil {
		return nil, err
	}
	if s.metaData.SchemaString == "" {
		return nil, fmt.Errorf("delta: the log of %s contains no schema for the table up to version %d", l.at, v)
	}
	if s.protocol.MinReaderVersion == 0 {
		return nil, fmt.Errorf("delta: the log of %s contains no protocol up to version %d; restore it from a backup", l.at, v)
	}
	return s, nil
}
