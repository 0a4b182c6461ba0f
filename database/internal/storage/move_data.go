package storage

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/move"
	"github.com/weirflow/weir/internal/base/lazyregexp"
)

// ServerData is all databases at a location, with the checkpoints of their jobs, as [move.Data].
type ServerData struct{}

// ownKey matches the keys of a server. Other jobs may share its location.
var ownKey = lazyregexp.New(`^(databases/\d+|jobs/(database-\d+|replication-[a-z2-7]{8})-\d+)/`)

func isJobKey(key string) bool { return strings.HasPrefix(key, "jobs/") }

func storePrefix(id string) string { return "databases/" + id + "/" }

// firstPrefix is that of the database that a server opens first.
const firstPrefix = "databases/1/"

// String implements [move.Data].
func (ServerData) String() string { return "the databases" }

// Exists reports whether a storage has databases.
func (ServerData) Exists(ctx context.Context, st store.Storage) (bool, error) {
	last, err := store.FencedLog(st, firstPrefix+"log/").Last(ctx)
	return last > 0, err
}

// List implements [move.Data].
func (ServerData) List(ctx context.Context, st store.Storage) (map[string]int64, error) {
	objects, err := move.Sizes(ctx, st, "databases/", "jobs/database-", "jobs/replication-")
	maps.DeleteFunc(objects, func(key string, _ int64) bool { return !ownKey.MatchString(key) })
	return objects, err
}

// Outcomes implements [move.Data].
func (ServerData) Outcomes() string { return firstPrefix + "moves/" }

// Immutable implements [move.Data].
func (ServerData) Immutable(key string, size int64) bool {
	owner, directory := move.SplitKey(key)
	if isJobKey(key) {
		return move.Job(owner).Immutable(key, size)
	}
	return isImmutable(directory, key, size)
}

// Fences implements [move.Data].
func (ServerData) Fences(key string, size int64) bool {
	owner, directory := move.SplitKey(key)
	if isJobKey(key) {
		return move.Job(owner).Fences(key, size)
	}
	return mayFence(directory, size)
}

// IncompleteMark implements [move.Data].
func (ServerData) IncompleteMark(m *store.MovedError) (string, []byte) {
	return markKey(firstPrefix), encodeMark(m)
}

// Mark implements [move.Data].
func (ServerData) Mark(ctx context.Context, st store.Storage) (*store.MovedError, error) {
	return readMark(ctx, st, firstPrefix)
}

// logs returns the prefixes of the databases other than the first, and the names of the jobs.
func (d ServerData) logs(ctx context.Context, st store.Storage) (others []string, jobs map[string]bool, _ error) {
	objects, err := d.List(ctx, st)
	jobs = map[string]bool{}
	for key := range objects {
		switch owner, directory := move.SplitKey(key); {
		case directory != "log":
		case isJobKey(key):
			jobs[owner] = true
		case storePrefix(owner) != firstPrefix:
			others = append(others, storePrefix(owner))
		}
	}
	slices.Sort(others)
	return slices.Compact(others), jobs, err
}

// Stop implements [move.Data]. As in a takeover, the databases are fenced before their jobs.
func (d ServerData) Stop(ctx context.Context, st store.Storage, m *store.MovedError) (func(string) bool, error) {
	mark := func(prefix string) error {
		return store.RetryPolicy{}.Do(ctx, 0, func(ctx context.Context) error { return markMoved(ctx, st, prefix, m) })
	}
	if err := mark(firstPrefix); err != nil {
		return nil, err
	}
	others, jobs, err := d.logs(ctx, st)
	if err != nil {
		return nil, err
	}
	for _, prefix := range others {
		if err := mark(prefix); err != nil {
			return nil, err
		}
	}
	omit, err := move.StopJobs(ctx, st, jobs, m)
	return func(key string) bool {
		if isJobKey(key) {
			return omit(key)
		}
		owner, _ := move.SplitKey(key)
		return key == markKey(storePrefix(owner))
	}, err
}

// Unmark implements [move.Data].
func (d ServerData) Unmark(ctx context.Context, st store.Storage, id string) error {
	others, jobs, err := d.logs(ctx, st)
	if err != nil {
		return err
	}
	for name := range jobs {
		if err := move.Job(name).Unmark(ctx, st, id); err != nil {
			return err
		}
	}
	for _, prefix := range append(others, firstPrefix) {
		mark, err := readMark(ctx, st, prefix)
		if mark != nil && mark.ID == id {
			err = store.DeleteDurably(ctx, st, markKey(prefix))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
