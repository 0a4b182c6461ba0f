package delta

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/RoaringBitmap/roaring/v2/roaring64"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/format/parquet"
)

const (
	// rewrittenBytes is the size at which a rewritten file is finished. It is assembled in memory.
	rewrittenBytes = 128 << 20
	// rewrittenGroup is the size of its row groups, and copiedBytes that of the rows which are copied at a time.
	rewrittenGroup, copiedBytes = 16 << 20, 4 << 20
	// changeFolder has the change data files.
	changeFolder = "_change_data/"
)

// rewriter copies rows of data files to new files. The copies keep the types and the nested fields of their sources, which readers
// convert as before, so any file can be rewritten. Dropped columns are left out.
type rewriter struct {
	log *log
	st  *storage
	// written lists the files that are orphans if the commit fails.
	written []string
}

// rowSource is a file from which rows are copied. label returns "" for a row that is left out, and else its type in a change data file.
type rowSource struct {
	*add
	label func(row int64) string
}

// without returns the source of a file's rows that are not in a set, which may be nil.
func without(f *add, deleted *roaring64.Bitmap) rowSource {
	return rowSource{f, func(row int64) string {
		if contains(deleted, row) {
			return ""
		}
		return inserted
	}}
}

// folderOf returns the prefix of the URIs of a file's siblings.
func folderOf(uri string) string { return uri[:strings.LastIndexByte(uri, '/')+1] }

// copier returns the copier of the table's columns in a file.
func (w *rewriter) copier(r lake.File, footer *parquet.Footer) (*parquet.Copier, error) {
	var fields []parquet.Field
	for _, i := range w.st.locate(footer.Columns) {
		if i < 0 {
			continue
		}
		f, err := footer.Field(i)
		if err != nil {
			return nil, err
		}
		f.Schema = w.st.interpret(f.Schema)
		fields = append(fields, *f)
	}
	if len(fields) == 0 {
		return nil, fmt.Errorf("%w: rewriting a file that has none of the table's columns", ErrUnsupported)
	}
	return footer.Copier(r, fields), nil
}

// rewrite copies rows of files that have the same columns and the same partition values into a folder.
func (w *rewriter) rewrite(ctx context.Context, folder string, sources []rowSource) ([]add, error) {
	out := &rewritten{rewriter: w, folder: folder, partition: sources[0].PartitionValues}
	for _, s := range sources {
		if err := out.copy(ctx, s); err != nil {
			return nil, err
		}
	}
	err := out.finish(ctx)
	return out.files, err
}

// rewritten is the output of one call of rewrite.
type rewritten struct {
	*rewriter
	folder    string
	partition pairs
	buffer    bytes.Buffer
	writer    *parquet.Writer // nil between files
	rows      int64
	files     []add
}

func (w *rewritten) copy(ctx context.Context, s rowSource) error {
	r, footer, err := w.log.openParquet(ctx, s.Path, s.Size)
	if err != nil {
		return err
	}
	defer r.Close()
	copier, err := w.copier(r, footer)
	if err != nil {
		return err
	}
	fields, size := copier.Fields, int64(1)
	if w.folder == changeFolder {
		fields = append(slices.Clip(fields), text(changeType))
	}
	for _, g := range footer.Groups {
		size = max(size, g.Bytes/max(g.Rows, 1))
	}
	keep := make([]bool, max(min(copiedBytes/size, parquet.ScanRows), 1))
	for first := int64(0); first < footer.Rows && err == nil; first += int64(len(keep)) {
		if w.writer == nil {
			if w.writer, err = parquet.NewNestedWriter(&w.buffer, fields, parquet.Snappy, parquet.CreatedBy("", "")); err != nil {
				return err
			}
		}
		keep = keep[:min(int64(len(keep)), footer.Rows-first)]
		if err = w.choose(s, first, keep); err == nil {
			err = copier.Copy(w.writer, keep)
		}
		if err == nil {
			err = w.roll(ctx)
		}
	}
	return err
}

// choose decides which of the next rows are copied, and writes their types to a change data file.
func (w *rewritten) choose(s rowSource, first int64, keep []bool) error {
	for i := range keep {
		label := s.label(first + int64(i))
		if keep[i] = label != ""; !keep[i] {
			continue
		}
		w.rows++
		if w.folder == changeFolder {
			if err := w.writer.Columns[len(w.writer.Columns)-1].Text(label); err != nil {
				return err
			}
		}
	}
	return nil
}

// roll ends a row group or a file that is full.
func (w *rewritten) roll(ctx context.Context) error {
	if w.writer.Buffered() < rewrittenGroup {
		return ctx.Err()
	}
	if err := w.writer.Flush(); err != nil || w.buffer.Len() < rewrittenBytes-rewrittenGroup {
		return err
	}
	return w.finish(ctx)
}

// finish stores the current file, unless it has no rows.
func (w *rewritten) finish(ctx context.Context) error {
	if w.rows == 0 {
		return nil
	}
	if err := w.writer.Close(); err != nil {
		return err
	}
	data := w.buffer.Bytes()
	f := add{PartitionValues: w.partition, Size: int64(len(data)), ModificationTime: time.Now().UnixMilli()}
	f.Path = w.folder + "rows-" + lake.NewID() + ".parquet"
	if f.PartitionValues == nil {
		f.PartitionValues = pairs{}
	}
	if w.folder != changeFolder {
		r := bytes.NewReader(data)
		footer, err := parquet.ReadFooter(r, f.Size)
		if err != nil {
			return err
		}
		s, err := statsOf(r, footer, w.rows, w.partition)
		if err != nil {
			return err
		}
		b, _ := json.Marshal(s) // Its numbers are finite.
		f.Stats = string(b)
	}
	err := w.store(ctx, f.Path, data)
	w.files = append(w.files, f)
	w.writer = nil
	w.rows = 0
	w.buffer.Reset()
	return err
}

// store writes a file that a commit will reference.
func (w *rewriter) store(ctx context.Context, uri string, data []byte) error {
	path, err := w.log.resolve(uri)
	if err != nil {
		return err
	}
	w.written = append(w.written, path)
	if err := w.log.Set(ctx, path, data); err != nil {
		return fmt.Errorf("delta: writing %s: %w", path, err)
	}
	return nil
}
