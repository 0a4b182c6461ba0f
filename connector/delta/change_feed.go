package delta

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
)

// ChangeFeed reads the table's change data feed. Each record is a row that was inserted or deleted, or the image of a row
// before or after an update, with the additional columns _change_type, _commit_version and _commit_timestamp. Without
// [StartingVersion], the feed starts with the table's rows, as inserts. With [Follow], it continues with the changes of later
// versions; the records of different versions may then be interleaved.
func ChangeFeed() SourceOption { return func(r *reading) { r.feed = true } }

// StartingVersion makes [ChangeFeed] start with the changes of the given version. Unless the source has [Follow], the feed
// ends with the version that [Version] or [At] selects, or else with the latest one.
func StartingVersion(v int64) SourceOption { return func(r *reading) { r.start = &v } }

// The columns that the feed adds ("Reader Requirements for AddCDCFile" in PROTOCOL.md).
const changeType, commitVersion, commitTimestamp = lake.ChangeType, lake.CommitVersion, lake.CommitTimestamp

var feedColumns = []column{{Name: changeType, Type: []byte(`"string"`)}, {Name: commitVersion, Type: []byte(`"long"`)},
	{Name: commitTimestamp, Type: []byte(`"timestamp"`)}}

const inserted, deleted = lake.Inserted, lake.Deleted

// change says which changes a file contributes to the feed.
type change struct {
	Version version `msgpack:"version"`
	// Type is empty for a change data file, whose rows have their own.
	Type string `msgpack:"type,omitempty"`
	// Within restricts the changes to the rows of this deletion vector, less those of the file's own.
	Within *vectorLocation `msgpack:"within,omitempty"`
}

// plannedFile is a file to read. change is nil unless the source reads the feed.
type plannedFile struct {
	add
	change *change
	within *deletionVector
}

// changesOf returns the files that have the changes of a commit's actions. The size of a removed file is -1 if it is unknown.
func changesOf(v version, actions []action) (files []plannedFile) {
	adds := map[string]*add{}
	removes := map[string]*remove{}
	for _, a := range actions {
		switch {
		case a.CDC != nil:
			files = append(files, plannedFile{add: *a.CDC, change: &change{Version: v}})
		case a.Add != nil && a.Add.DataChange:
			adds[a.Add.key().path] = a.Add
		case a.Remove != nil && a.Remove.DataChange:
			removes[a.Remove.key().path] = a.Remove
		}
	}
	if len(files) > 0 || slices.ContainsFunc(actions, mergesNothing) { // Change data files have all changes of their commit.
		return files
	}
	plan := func(kind string, a add, within *deletionVector) {
		files = append(files, plannedFile{a, &change{Version: v, Type: kind}, within})
	}
	for _, path := range slices.Sorted(maps.Keys(removes)) {
		r, replaced := removes[path], adds[path]
		if replaced == nil {
			old := add{logicalFile: r.logicalFile, PartitionValues: r.PartitionValues, Size: -1}
			if r.Size != nil {
				old.Size = *r.Size
			}
			plan(deleted, old, nil)
			continue
		}
		// Only the deletion vector has changed. The statistics need not cover the rows that it deletes.
		delete(adds, path)
		before, after := *replaced, *replaced
		before.DeletionVector, before.Stats, after.Stats = r.DeletionVector, "", ""
		if after.DeletionVector != nil {
			plan(deleted, before, after.DeletionVector)
		}
		if before.DeletionVector != nil { // RESTORE brings rows back.
			plan(inserted, after, before.DeletionVector)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(adds)) {
		plan(inserted, *adds[path], nil)
	}
	return files
}

// mergesNothing reports whether an action describes a MERGE that has changed no row. Spark then writes no change data
// file, although it may rewrite files with dataChange set.
func mergesNothing(a action) bool {
	var info struct {
		Operation string         `json:"operation"`
		Metrics   map[string]any `json:"operationMetrics"`
	}
	return a.CommitInfo != nil && json.Unmarshal(a.CommitInfo, &info) == nil && info.Operation == "MERGE" &&
		info.Metrics["numTargetRowsInserted"] == "0" && info.Metrics["numTargetRowsUpdated"] == "0" && info.Metrics["numTargetRowsDeleted"] == "0"
}

// stamp adds the feed's columns that are constant in a file to its partition values.
func (f *plannedFile) stamp(committed time.Time) {
	values := lake.ChangeValues(f.change.Type, f.change.Version, committed)
	maps.Copy(values, f.PartitionValues)
	f.PartitionValues = values
}

// committedAt returns the in-commit timestamp if there is one, and else the modification time of the commit's file.
func committedAt(inCommit int64, modified time.Time) time.Time {
	if inCommit != 0 {
		return time.UnixMilli(inCommit)
	}
	return modified
}

// startFeed plans the rows of the version s as inserts.
func (f *finder) startFeed(p *poll, s *state) error {
	for i := range p.files {
		p.files[i].change = &change{Version: s.Version, Type: inserted}
		p.files[i].stamp(committedAt(s.timestamp, s.stat.Modified))
	}
	return f.checkFeed(p)
}

// replayFeed plans the changes from the starting version on. It needs none of the table's files, only the metadata of that version
// and the commits that follow.
func (f *finder) replayFeed(ctx context.Context, p *poll) error {
	l, start := *f.log, *f.r.start
	l.headerOnly = true
	all, err := l.listFor(ctx, start, f.r.time)
	if err != nil {
		return err
	}
	last, err := l.versionOf(ctx, all, f.r.version, f.r.time)
	switch {
	case err != nil:
		return err
	case last > all.latest():
		return l.missing(all, last, last)
	case start > last+1:
		return fmt.Errorf("delta: %s %w %d from which the change data feed could start: the last version to read is %d",
			l.at, errNoVersion, start, last)
	case start > last:
		all, err = l.listFor(ctx, last, time.Time{})
	}
	var first *state
	if err == nil {
		first, err = l.loadVersion(ctx, all, min(start, last))
	}
	if err != nil {
		return err
	}
	p.header = first.header
	if err := f.appendAll(ctx, p, start, last); err != nil {
		return err
	}
	if start <= last { // The last commit becomes the anchor.
		if p.stat, err = l.Stat(ctx, l.entry(p.anchor)); err != nil {
			return fmt.Errorf("delta: reading version %d of %s: %w", last, l.at, err)
		}
	}
	if err := l.verify(ctx, first.position); err != nil {
		return err
	}
	return f.checkFeed(p)
}

// appendChanges plans the changes of a commit, which p includes.
func (f *finder) appendChanges(ctx context.Context, p *poll, c *commit) (err error) {
	if err := f.checkFeed(p); err != nil {
		return err
	}
	inCommit := c.timestamp()
	if inCommit == 0 && c.stat.Modified.IsZero() {
		if c.stat, err = f.log.Stat(ctx, f.log.entry(commitName(c.version))); err != nil {
			return fmt.Errorf("delta: reading version %d of %s: %w", c.version, f.log.at, err)
		}
	}
	for _, file := range changesOf(c.version, c.actions) {
		if file.Size < 0 {
			if file.Size, err = f.sizeOf(ctx, file.Path); err != nil {
				return err
			}
		}
		file.stamp(committedAt(inCommit, c.stat.Modified))
		p.files = append(p.files, file)
	}
	return nil
}

func (f *finder) sizeOf(ctx context.Context, uri string) (int64, error) {
	path, err := f.log.resolve(uri)
	if err != nil {
		return 0, err
	}
	stat, err := f.log.Stat(ctx, path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return 0, flow.CodePositionLost.Wrap(changed(f.log.at, "the removed file %s no longer exists, probably because of VACUUM", path),
			f.r.reread())
	case err != nil:
		return 0, fmt.Errorf("delta: reading the size of %s: %w", path, err)
	}
	return stat.Size, nil
}

// errNoFeed is wrapped by the error for a version whose changes were not recorded.
var errNoFeed = errors.New("has no change data feed")

func (f *finder) checkFeed(p *poll) error {
	if p.metaData.enabled(feedProperty) {
		return nil
	}
	return flow.CodeSourceChanged.Wrap(fmt.Errorf("delta: version %d of %s %w", p.Version, f.log.at, errNoFeed),
		f.r.reread().Prefix("set the table property delta.enableChangeDataFeed to true, and "))
}

// checkPartitioning returns an error unless a file of the feed has the values of exactly the given partition columns.
func (f *finder) checkPartitioning(file *plannedFile, partitions map[string]string) error {
	same := len(partitions) == len(file.PartitionValues)
	for _, physical := range partitions {
		_, ok := file.PartitionValues[physical]
		same = same && ok
	}
	if same {
		return nil
	}
	return flow.CodeSourceChanged.Wrap(changed(f.log.at, "version %d changes rows of %s, for which the log lacks the values of the "+
		"table's current partition columns", file.change.Version, file.Path),
		f.r.reread())
}
