package iceberg

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/parquet"
)

// A keyed archive has position deletes, because not all engines read equality deletes. Each commit therefore reads the
// keys of all data files. A data file has at most one delete file, and is rewritten when a third of its rows are deleted,
// so the cost of reading the table stays proportional to its live rows.

// deleteKeys adds to a commit what deletes the current rows of some keys.
func (a *Archive) deleteKeys(ctx context.Context, t *lakeTable, keys map[string]int, to *appending) error {
	s, key := t.current(), t.schema().find(connector.KeyColumn)
	if s == nil || len(keys) == 0 || !a.keyed {
		return nil
	} else if key == nil {
		return user("the table %s no longer has the column %s; %s", t.name, connector.KeyColumn, anotherLocation)
	}
	list, err := t.manifests(ctx, s)
	if err != nil {
		return err
	}
	r := &reading{name: a.c.w.name}
	to.removed = map[string]bool{}
	unchanged, deletesFor := map[string]bool{}, map[string]string{}
	for i := range list {
		err := t.entries(ctx, &list[i], func(e *entry) error {
			if e.Status == deleted || e.File.Content != rows {
				if of := e.File.referenced(); e.Status != deleted && of != "" {
					deletesFor[e.File.Path] = of
				}
				return nil
			}
			view, err := r.view(ctx, &note{Snapshot: s.ID, Sequence: *e.Sequence, Partition: e.partitionKey(int(list[i].Spec)), Path: e.File.Path})
			if err != nil {
				return err
			}
			changed, err := t.addPositions(ctx, &e.File, key.ID, keys, view)
			if unchanged[e.File.Path] = !changed; err != nil || !changed {
				return err
			}
			return a.deletePositions(ctx, t, &e.File, view, to)
		})
		if err != nil {
			return fmt.Errorf("iceberg: deleting rows of %s: %w", t.name, err)
		}
	}
	for path, of := range deletesFor {
		to.removed[path] = !unchanged[of]
	}
	return nil
}

// referenced returns the only data file that a position delete file refers to, or "".
func (d *dataFile) referenced() string {
	isPath := func(b bound) bool { return b.Column == pathID }
	i, j := slices.IndexFunc(d.Least, isPath), slices.IndexFunc(d.Greatest, isPath)
	if d.Content != positions || i < 0 || j < 0 || !bytes.Equal(d.Least[i].Value, d.Greatest[j].Value) {
		return ""
	}
	return string(d.Least[i].Value)
}

// addPositions adds the rows with some keys to the deleted rows of a view, and reports whether any is new.
func (t *lakeTable) addPositions(ctx context.Context, d *dataFile, key int32, keys map[string]int, to *parquet.View) (bool, error) {
	f, err := t.File(ctx, t.path(d.Path), d.Size)
	if err != nil {
		return false, err
	}
	defer f.Close()
	footer, err := parquet.ReadFooter(f, d.Size)
	if err != nil {
		return false, err
	}
	to.Gone = slices.Compact(to.Gone)
	before, position := len(to.Gone), int64(-1)
	err = eachRow(f, footer, []int32{key}, func(_ []*parquet.Schema, v []*parquet.Values, row int) error {
		if position++; len(v[0].Texts) == 0 || v[0].Nulls != nil && v[0].Nulls[row] {
			return nil
		}
		if v[0].At != nil {
			row = int(v[0].At[row])
		}
		if _, ok := keys[v[0].Texts[row]]; ok {
			to.Gone = append(to.Gone, position)
		}
		return nil
	})
	slices.Sort(to.Gone)
	to.Gone = slices.Compact(to.Gone)
	return len(to.Gone) > before, err
}

var positionColumns = []mergedColumn{
	{Schema: parquet.Schema{Name: "file_path", ID: pathID, Physical: parquet.Bytes, Meaning: parquet.Text}},
	{Schema: parquet.Schema{Name: "pos", ID: positionID, Physical: parquet.Int64}},
}

// deletePositions writes a file with all deleted positions of a data file, or with its remaining rows.
func (a *Archive) deletePositions(ctx context.Context, t *lakeTable, d *dataFile, view *parquet.View, to *appending) (err error) {
	content, columns := int32(positions), positionColumns
	if 3*int64(len(view.Gone)) >= d.Records {
		if columns, err = mergeable(t.schema()); err != nil {
			return err
		}
		content, to.removed[d.Path] = rows, true
	}
	w, err := newMergedFile(columns)
	if err != nil {
		return err
	}
	if content == rows {
		err = w.add(ctx, t, d, view, nil)
	}
	for i := 0; content == positions && i < len(view.Gone) && err == nil; i++ {
		if err = w.w.Columns[0].Text(d.Path); err == nil {
			w.rows, err = w.rows+1, w.w.Columns[1].Int64(view.Gone[i])
		}
	}
	if err != nil {
		return err
	}
	f, err := a.store(ctx, t, content, w)
	if f == nil {
		return err
	}
	if content == positions { // Readers match a delete file to its data file by these bounds, which must not be truncated.
		f.e.File.Least, f.e.File.Greatest = []bound{{pathID, []byte(d.Path)}}, []bound{{pathID, []byte(d.Path)}}
	}
	to.files = append(to.files, f)
	return err
}
