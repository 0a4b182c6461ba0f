package hive

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/metastore"
	"github.com/weirflow/weir/operator"
)

// pendingList has the partitions that have published files and are not committed. It is stored in a hidden file in the
// table's directory; see docs/format/file.md.
type pendingList struct {
	store lake.Store
	path  string
	// since has the time in microseconds at which each partition became pending.
	since           map[string]int64
	changed, stored bool
	// replaced has the paths of the lists that this one has taken over.
	replaced []string
}

// maxPendingFile bounds the stored list, which then has about a million partitions.
const maxPendingFile = 64 << 20

func pendingPrefix(job flow.JobID) string {
	return fmt.Sprintf(".pending-%016x-", xxh3.HashString(string(job)))
}

// loadPending reads the list of a sink. A sink that takes the place of another, after a savepoint or an edit of the job,
// also takes over the partitions of that job.
func loadPending(ctx context.Context, s lake.Store, to *target, sink *operator.CommitterContext) (*pendingList, error) {
	own := fmt.Sprintf("%s%016x", pendingPrefix(sink.Job), xxh3.HashString(string(sink.Operator)))
	l := &pendingList{store: s, path: to.root + "/" + own, since: map[string]int64{}}
	if len(to.PartitionKeys) == 0 {
		return l, nil
	}
	inherited := own
	if sink.Savepoint != nil {
		inherited = pendingPrefix(sink.Savepoint.Job)
	} else if sink.Added || sink.Anew {
		inherited = pendingPrefix(sink.Job)
	}
	entries, err := s.List(ctx, to.root, "")
	if err != nil {
		return nil, fmt.Errorf("listing %s: %w", to.root, err)
	}
	for _, e := range entries {
		if e.Name != own && !strings.HasPrefix(e.Name, inherited) {
			continue
		} else if err := l.read(ctx, to, e); err != nil {
			return nil, err
		}
		if e.Name == own {
			l.stored = true
		} else {
			l.changed, l.replaced = true, append(l.replaced, to.root+"/"+e.Name)
		}
	}
	return l, nil
}

func (l *pendingList) read(ctx context.Context, to *target, e lake.Entry) error {
	path := to.root + "/" + e.Name
	invalid := rejected("%s is not a valid list of pending partitions; remove it, and add the partitions with MSCK REPAIR TABLE", path)
	if e.Size > maxPendingFile {
		return invalid
	}
	data, err := l.store.Read(ctx, path)
	if err != nil {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	var since map[string]int64
	if json.Unmarshal(data, &since) != nil {
		return invalid
	}
	for name, at := range since {
		values, _ := metastore.PartitionValues(to.PartitionKeys, name)
		l.since[name] = at
		if len(values) != len(to.PartitionKeys) {
			return invalid
		}
	}
	return nil
}

func (l *pendingList) add(name string, now time.Time) {
	if _, ok := l.since[name]; !ok {
		l.since[name] = now.UnixMicro()
		l.changed = true
	}
}

func (l *pendingList) remove(name string) {
	delete(l.since, name)
	l.changed = true
}

// save stores the list if it has changed, and removes those that it has taken over.
func (l *pendingList) save(ctx context.Context) (err error) {
	switch {
	case !l.changed:
	case len(l.since) > 0:
		data, _ := json.Marshal(l.since) // A map of integers cannot fail.
		l.stored, err = true, l.store.Set(ctx, l.path, data)
	case l.stored:
		err = l.store.Remove(ctx, l.path)
		l.stored = err != nil
	}
	for i := 0; i < len(l.replaced) && err == nil; i++ {
		err = l.store.Remove(ctx, l.replaced[i])
	}
	if err != nil {
		return fmt.Errorf("saving the pending partitions in %s: %w", l.path, err)
	}
	l.changed = false
	l.replaced = nil
	return nil
}
