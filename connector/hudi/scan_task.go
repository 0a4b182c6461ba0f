package hudi

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/internal/format/parquet"
)

// scanTask is the note of a base file that has the rows of its previous version besides those that a commit appended. Hudi
// writes such files to avoid small ones. See docs/format/file.md.
type scanTask struct {
	Path    string  `msgpack:"path"`
	Size    int64   `msgpack:"size"`
	Instant instant `msgpack:"instant"`
}

const (
	// maxCopiedRows bounds the rows of a base file's previous version, whose positions take 8 bytes each.
	maxCopiedRows = 1 << 26
)

// wholeFile is the encoding of an empty scanTask, which selects all rows.
var wholeFile = []byte{0x80}

// view hides the rows that earlier commits have written.
func (r *reading) view(ctx context.Context, note []byte) (*parquet.View, error) {
	var task scanTask
	if err := unpack.Unmarshal(note, &task); err != nil {
		return nil, fmt.Errorf("hudi: the scan task of a base file cannot be read: %w", err)
	}
	v := &parquet.View{NullPartitions: true, IntegersAsText: true}
	if task.Instant == "" {
		return v, nil
	}
	h, err := open(ctx, r.location)
	if err != nil {
		return nil, err
	}
	defer h.Close() // It was only read.
	f, footer, err := lake.OpenParquet(ctx, h, task.Path, task.Size)
	if err != nil {
		return nil, failed(task.Path, err)
	}
	defer f.Close()
	v.Gone, err = task.copiedRows(f, footer)
	return v, failed(task.Path, err)
}

// copiedRows returns the positions of the rows whose commit time is not the task's.
func (t *scanTask) copiedRows(r io.ReaderAt, footer *parquet.Footer) (copied []int64, _ error) {
	errNoTimes := fmt.Errorf("%w: a row has no %s", errDamaged, commitTimeField)
	index := slices.IndexFunc(footer.Columns, func(s parquet.Schema) bool { return s.Name == commitTimeField && s.Physical == parquet.Bytes })
	if index < 0 {
		return nil, errNoTimes
	}
	column, err := footer.Column(r, index)
	if err != nil {
		return nil, err
	}
	var row int64
	values := make([]*parquet.Values, 1)
	err = footer.Scan([]*parquet.Column{column}, values, func(n int) error {
		times := values[0]
		for i := range n {
			if times.At != nil {
				i = int(times.At[i])
			}
			if times.Texts[i] == "" {
				return errNoTimes
			} else if times.Texts[i] != t.Instant {
				copied = append(copied, row)
			}
			row++
		}
		if len(copied) > maxCopiedRows {
			return fmt.Errorf("%w: following a base file with more than %d rows; lower hoodie.parquet.small.file.limit",
				ErrUnsupported, maxCopiedRows)
		}
		return nil
	})
	return copied, err
}
