package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/parquet"
)

// newFile is a file that a commit adds.
type newFile struct {
	e          entry
	spec       int
	generation int              // within its checkpoint; see [lake.ChangeWriter]
	columns    map[int32]string // the names in the file, by field id
	nested     []*parquet.Field // its lists, maps and structs
	// global marks a delete file that lacks a partition column, so that its rows may be in any partition.
	global bool
}

// inspectAll reads the metrics and partition values of a checkpoint's files.
func (t *lakeTable) inspectAll(ctx context.Context, files []*newFile) error {
	const parallelism = 16
	group, gctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelism)
	for _, f := range files {
		group.Go(func() error {
			switch err := f.inspect(gctx, t); {
			case errors.Is(err, fs.ErrNotExist), errors.Is(err, store.ErrNotFound):
				return flow.CodeTargetDiverged.Wrap(fmt.Errorf("iceberg: %w: the job's file %s was deleted before the job committed it "+
					"to %s, probably by remove_orphan_files", ErrConflict, f.e.File.Path, t.name),
					fromScratch.Prefix("restore the file, or "))
			case err != nil:
				return fmt.Errorf("iceberg: inspecting %s: %w", f.e.File.Path, err)
			}
			return nil
		})
	}
	return group.Wait()
}

// longestBound is the longest text that a manifest has as the least or the greatest.
const longestBound = 64

// inspect reads the file's metrics from its footer, and its partition values unless they are set.
func (f *newFile) inspect(ctx context.Context, t *lakeTable) error {
	r, footer, err := lake.OpenParquet(ctx, t, plain(f.e.File.Path), f.e.File.Size)
	if err != nil {
		return err
	}
	defer r.Close()
	d := &f.e.File
	f.columns = make(map[int32]string, len(footer.Columns))
	for i := range footer.Columns {
		c := &footer.Columns[i]
		f.columns[c.ID] = c.Name
		if d.Content == equals { // It has the columns of the key alone.
			d.EqualityIDs = append(d.EqualityIDs, c.ID)
		}
		if !c.Flat { // Metrics are optional.
			field, err := footer.Field(i)
			if err != nil {
				return err
			}
			f.nested = append(f.nested, field)
			continue
		}
		size := int64(0)
		for g := range footer.Groups {
			from, to := footer.Range(g, i)
			size += to - from
		}
		d.ColumnSizes = append(d.ColumnSizes, count{c.ID, size})
		d.Values = append(d.Values, count{c.ID, d.Records})
		nulls, ends := lake.Bounds(footer, i)
		if nulls >= 0 {
			d.Nulls = append(d.Nulls, count{c.ID, nulls})
		}
		if ends.Len() != 2 || ends.Floats != nil || ends.Doubles != nil || c.Meaning == parquet.Decimal { // Of floats some may be NaN, which has to be told; decimals have another form.
			continue
		}
		// Iceberg's Java library compares UUIDs as signed numbers, unlike other readers. With bounds, Spark would skip
		// delete files that apply.
		if c.Meaning == parquet.UUID {
			continue
		}
		least, greatest := valueIn(&ends, 0), valueIn(&ends, 1)
		if ends.Texts != nil && len(greatest) > longestBound {
			greatest = ""
		}
		if ends.Texts != nil && len(least) > longestBound {
			for least = least[:longestBound]; c.Meaning == parquet.Text && !utf8.ValidString(least); {
				least = least[:len(least)-1]
			}
		}
		d.Least = append(d.Least, bound{c.ID, []byte(least)})
		if greatest != "" {
			d.Greatest = append(d.Greatest, bound{c.ID, []byte(greatest)})
		}
	}
	if f.e.partition != nil {
		return nil
	}
	sp := t.spec(f.spec)
	if sp == nil {
		return flow.CodeTargetDiverged.Wrap(fmt.Errorf("%w: the partition spec %d, for which the file was written, was removed from %s",
			ErrConflict, f.spec, t.name),
			fromScratch)
	}
	f.e.partition = make(tuple, len(sp.Fields))
	for i, part := range sp.Fields {
		if part.Transform == void {
			continue
		}
		f.global = f.global || d.Content == equals && f.columns[part.Source] == ""
		v, err := firstValue(r, footer, part.Source)
		if err != nil {
			return err
		}
		if v != nil { // All rows have the same partition, so that any of them tells it.
			typ := t.typeOf(part.Source)
			of, err := part.Transform.of(typ, promote(typ, *v))
			if err != nil {
				return err
			}
			v = &of
		}
		f.e.partition[i] = v
	}
	return nil
}

// firstValue is the first row's value of a column, nil if it has none.
func firstValue(r lake.File, footer *parquet.Footer, id int32) (*string, error) {
	at := slices.IndexFunc(footer.Columns, func(s parquet.Schema) bool { return s.ID == id })
	if at < 0 || len(footer.Groups) == 0 {
		return nil, nil
	}
	c, err := footer.Column(r, at)
	if err == nil {
		err = c.Open(0)
	}
	if err == nil {
		_, err = c.Left()
	}
	if err != nil {
		return nil, err
	}
	v, err := c.Take(1)
	if err != nil || v.Nulls != nil && v.Nulls[0] {
		return nil, err
	}
	i := 0
	if v.At != nil {
		i = int(v.At[0])
	}
	value := valueIn(&v.Slices, i)
	return &value, nil
}

// appending builds the snapshot that adds a checkpoint's files, once for each attempt of the commit.
type appending struct {
	c     *committer
	epoch flow.Epoch
	files []*newFile
	sum   string
	after map[string]int64
	// replaces indicates that the snapshot has none of the table's current files.
	replaces bool
	// deletedKeys, unless nil, are deleted from the table's current files, by position deletes.
	deletedKeys *deletedKeys
	// converted has the ids of the snapshots that were offered without the equality delete files.
	converted []int64
}

func (a *appending) make(ctx context.Context, t *lakeTable) (*change, error) {
	last := 0
	for _, f := range a.files {
		last = max(last, f.generation)
	}
	now := time.Now().UnixMilli()
	s := &snapshot{ID: rand.Int64N(1<<62) + 1, Sequence: t.LastSequence + 1 + int64(last), Time: max(now, t.LastUpdated), Schema: &t.CurrentSchema}
	var list []manifest
	parent := t.current()
	base := parent // whose files remain
	if parent != nil {
		s.Parent = &parent.ID
	}
	if a.replaces {
		base = nil
	}
	if base != nil {
		all, err := t.manifests(ctx, base)
		if err != nil {
			return nil, err
		}
		list = all
	}
	files := a.files
	if base == nil && last == 0 { // There is nothing that could be deleted.
		files = slices.DeleteFunc(slices.Clone(files), func(f *newFile) bool { return f.e.File.Content != rows })
	}
	files, err := t.scopeDeletes(files, list)
	if err != nil {
		return nil, err
	}
	c := newConversion(t)
	if a.c.w.positionDeletes || a.deletedKeys != nil {
		if files, err = c.convert(ctx, s, list, files, last, a.deletedKeys); err != nil {
			t.discard(ctx, c.written)
			return nil, fmt.Errorf("iceberg: writing position deletes for %s: %w", t.name, err)
		}
		a.converted = append(a.converted, s.ID)
	}
	m := &manifests{t: t, s: s, ctx: ctx, written: c.written}
	fresh, err := m.of(files, last)
	if err == nil {
		list, err = m.merge(list)
	}
	removals := map[string]int64{}
	for i := 0; i < len(list) && len(c.removed) > 0 && err == nil; i++ {
		list[i], err = m.without(&list[i], func(e *entry, _ int) bool { return c.removed[e.File.Path] }, removals)
	}
	if err == nil {
		err = m.list(append(fresh, list...), s.Parent)
	}
	if err != nil {
		return nil, fmt.Errorf("iceberg: writing a snapshot of %s: %w", t.name, err)
	}
	s.Summary = a.summary(base, files, removals)
	if a.replaces {
		summariseRemoval(s.Summary, parent)
	}
	if err := t.goOn(s, parent, a.after); err != nil {
		return nil, err
	}
	do := &change{snapshot: s, set: a.c.markerOf(a.epoch), written: m.written}
	a.c.expire(t, do, time.Now())
	return do, nil
}

// discardConverted deletes the equality delete files of a commit whose snapshot s, which may be nil, has position deletes instead.
func (a *appending) discardConverted(ctx context.Context, t *lakeTable, s *snapshot) {
	for _, f := range a.files {
		if f.e.File.Content == equals && s != nil && slices.Contains(a.converted, s.ID) {
			t.discard(ctx, []string{plain(f.e.File.Path)})
		}
	}
}

// summary is what people and tools read of a snapshot ("Optional Snapshot Summary Fields" in the specification's Appendix F).
func (a *appending) summary(parent *snapshot, files []*newFile, removals map[string]int64) map[string]string {
	n, operation := maps.Clone(removals), "append"
	for _, f := range files {
		countFile(n, &f.e.File, "added", "added")
	}
	if len(removals) > 0 || n["added-delete-files"] > 0 {
		operation = "overwrite"
	}
	text := summaryOf(operation, parent, n)
	if a.c.job != "" {
		text[jobSummary], text[epochSummary], text[filesSummary] = a.c.job, epochText(a.epoch), a.sum
	}
	return text
}

// countFile counts a file that a snapshot adds or removes. The specification has two words for the latter.
func countFile(n map[string]int64, d *dataFile, ofData, ofOthers string) {
	n[ofOthers+"-files-size"] += d.Size
	if kind := map[int32]string{positions: "position", equals: "equality"}[d.Content]; kind != "" {
		n[ofOthers+"-delete-files"]++
		n[ofOthers+"-"+kind+"-delete-files"]++
		n[ofOthers+"-"+kind+"-deletes"] += d.Records
	} else {
		n[ofData+"-data-files"]++
		n[ofData+"-records"] += d.Records
	}
}

// summaryOf returns the counts of a snapshot, with those totals that its parent has. parent may be nil.
func summaryOf(operation string, parent *snapshot, n map[string]int64) map[string]string {
	text := map[string]string{"operation": operation}
	for _, of := range []string{"data-files", "records", "files-size", "delete-files", "equality-deletes", "position-deletes"} {
		before, err := int64(0), error(nil)
		if parent != nil {
			before, err = strconv.ParseInt(parent.Summary["total-"+of], 10, 64)
		}
		if err == nil {
			text["total-"+of] = strconv.FormatInt(before+n["added-"+of]-n["deleted-"+of]-n["removed-"+of], 10)
		}
	}
	for name, v := range n {
		text[name] = strconv.FormatInt(v, 10)
	}
	return text
}

// byPartition groups files for manifests: each is of one spec and one kind.
func byPartition(files []*newFile) [][]*newFile {
	groups := map[[2]int][]*newFile{}
	for _, f := range files {
		key := [2]int{min(int(f.e.File.Content), ofDeletes), f.spec}
		groups[key] = append(groups[key], f)
	}
	keys := slices.SortedFunc(maps.Keys(groups), func(a, b [2]int) int { return cmp.Or(a[0]-b[0], a[1]-b[1]) })
	all := make([][]*newFile, len(keys))
	for i, k := range keys {
		all[i] = groups[k]
	}
	return all
}
