package delta

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/parquet"
	"github.com/weirflow/weir/table"
)

// inspectors is the number of footers that are read concurrently.
const inspectors = 16

// dataFile is a file that the sink has written.
type dataFile struct {
	add
	columns []parquet.Schema
	nulls   map[string]int64 // by column
}

// logPath returns the URI by which the log references a file.
func logPath(f file.Written) string { return (&url.URL{Path: f.Name}).EscapedPath() }

// inspectAll reads the footers of files that the file sink has committed.
func (c *committer) inspectAll(ctx context.Context, written []file.Written) ([]dataFile, error) {
	files := make([]dataFile, len(written))
	group, gctx := errgroup.WithContext(ctx)
	group.SetLimit(inspectors)
	for i, f := range written {
		group.Go(func() (err error) {
			files[i], err = c.inspect(gctx, f)
			switch {
			case errors.Is(err, fs.ErrNotExist), errors.Is(err, store.ErrNotFound):
				return changed(c.log.at, "the job's file %s was deleted before the job committed it, probably by VACUUM; %s",
					f.Name, rewrite)
			case err != nil:
				return fmt.Errorf("delta: inspecting %s/%s: %w", c.log.at, f.Name, err)
			}
			return nil
		})
	}
	return files, group.Wait()
}

// inspect derives a file's statistics from its footer. Floating-point columns have no bounds, because readers disagree
// on the order of NaN.
func (c *committer) inspect(ctx context.Context, f file.Written) (d dataFile, err error) {
	d.Path, d.DataChange, d.Size, d.ModificationTime = logPath(f), true, f.Size, time.Now().UnixMilli()
	if d.PartitionValues, err = c.w.partitionValues(f.Name); err != nil {
		return d, err
	}
	r, err := c.log.File(ctx, c.log.root+"/"+f.Name, f.Size)
	if err != nil {
		return d, err
	}
	defer r.Close()
	footer, err := parquet.ReadFooter(r, f.Size)
	if err != nil {
		return d, err
	}
	d.columns, d.nulls = footer.Columns, map[string]int64{}
	least, greatest := map[string]any{}, map[string]any{}
	for i := range footer.Columns {
		col := &footer.Columns[i]
		if _, partition := d.PartitionValues[col.Name]; partition {
			continue
		}
		nulls, bounds := lake.Bounds(footer, i)
		if nulls >= 0 {
			d.nulls[col.Name] = nulls
		}
		if bounds.Len() == 0 {
			continue
		}
		if low, high := extremes(col, &bounds); low != nil {
			least[col.Name], greatest[col.Name] = low, high
		}
	}
	b, err := json.Marshal(map[string]any{"numRecords": f.Records, "minValues": least, "maxValues": greatest, "nullCount": d.nulls})
	d.Stats = string(b)
	return d, err
}

// longest is the length of the longest string that is recorded as a bound.
const longest = 64

// extremes returns the minimum and the maximum in the form of the log, or nil if the column is to have none.
func extremes(c *parquet.Schema, v *parquet.Slices) (least, greatest any) {
	switch {
	case v.Int32s != nil && c.Meaning == parquet.Decimal:
		return decimal(int64(v.Int32s[0]), c.Scale), decimal(int64(v.Int32s[1]), c.Scale)
	case v.Int64s != nil && c.Meaning == parquet.Decimal:
		return decimal(v.Int64s[0], c.Scale), decimal(v.Int64s[1], c.Scale)
	case v.Int32s != nil && c.Meaning == parquet.Date:
		return date(v.Int32s[0]), date(v.Int32s[1])
	case v.Int32s != nil:
		return v.Int32s[0], v.Int32s[1]
	case v.Int64s != nil && c.Meaning == parquet.Timestamp:
		return timestamp(v.Int64s[0], c.Local), timestamp(v.Int64s[1], c.Local)
	case v.Int64s != nil:
		return v.Int64s[0], v.Int64s[1]
	case v.Texts != nil && c.Meaning == parquet.Text && len(v.Texts[0]) <= longest && len(v.Texts[1]) <= longest:
		return v.Texts[0], v.Texts[1]
	}
	return nil, nil
}

func decimal(units int64, scale int) json.Number {
	n := table.NumberOf(units)
	n.Scale = int32(scale)
	return json.Number(n.String())
}

func date(days int32) string { return rowValue(table.Date, &connector.Value{Integer: int64(days)}) }

// timestamp formats a bound, truncated to milliseconds. A timestamp_ntz is local, and has no zone.
func timestamp(micros int64, local bool) string {
	text := time.UnixMicro(micros).UTC().Format("2006-01-02T15:04:05.000")
	if local {
		return text
	}
	return text + "Z"
}
