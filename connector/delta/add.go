package delta

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/parquet"
	"github.com/weirflow/weir/table"
)

// looking is how many files are looked at side by side.
const looking = 16

// adds are the actions that add files, with what their footers say of the values.
func (c *committer) adds(ctx context.Context, files []file.Written) ([]action, error) {
	actions := make([]action, len(files))
	group, gctx := errgroup.WithContext(ctx)
	group.SetLimit(looking)
	for i, f := range files {
		group.Go(func() error {
			folders, err := values(f.Name)
			if err != nil {
				return err
			}
			stats, err := c.stats(gctx, f)
			if err != nil {
				return fmt.Errorf("delta: inspecting %s/%s: %w", c.log.at, f.Name, err)
			}
			actions[i].Add = &add{Path: (&url.URL{Path: f.Name}).EscapedPath(), PartitionValues: folders, Size: f.Size,
				ModificationTime: time.Now().UnixMilli(), DataChange: true, Stats: stats}
			return nil
		})
	}
	return actions, group.Wait()
}

// stats are a file's statistics, from its footer. Numbers with a point have none, since some of them may be NaN, which readers order
// each in their way.
func (c *committer) stats(ctx context.Context, f file.Written) (string, error) {
	r, err := c.log.File(ctx, c.log.root+"/"+f.Name, f.Size)
	if err != nil {
		return "", err
	}
	defer r.Close()
	footer, err := parquet.ReadFooter(r, f.Size)
	if err != nil {
		return "", err
	}
	least, greatest, nulls := map[string]any{}, map[string]any{}, map[string]int64{}
	for i := range footer.Columns {
		col := &footer.Columns[i]
		if slices.Contains(c.w.partitions, col.Name) {
			continue
		}
		rows, ends := lake.Bounds(footer, i)
		if rows >= 0 {
			nulls[col.Name] = rows
		}
		if ends.Len() > 0 {
			least[col.Name], greatest[col.Name] = extremes(col, &ends)
		}
		if least[col.Name] == nil {
			delete(least, col.Name)
			delete(greatest, col.Name)
		}
	}
	b, err := json.Marshal(map[string]any{"numRecords": f.Records, "minValues": least, "maxValues": greatest, "nullCount": nulls})
	return string(b), err
}

// longest is the longest text that stands in the log.
const longest = 64

// extremes are the least and the greatest value as the log has them, nil where they stand for nothing there.
func extremes(c *parquet.Schema, v *parquet.Slices) (least, greatest any) {
	switch {
	case v.Int32s != nil && c.Meaning == parquet.Decimal:
		return decimal(int64(v.Int32s[0]), c.Scale), decimal(int64(v.Int32s[1]), c.Scale)
	case v.Int64s != nil && c.Meaning == parquet.Decimal:
		return decimal(v.Int64s[0], c.Scale), decimal(v.Int64s[1], c.Scale)
	case v.Int32s != nil && c.Meaning == parquet.Date:
		return rowValue(table.Date, &connector.Value{Integer: int64(v.Int32s[0])}), rowValue(table.Date, &connector.Value{Integer: int64(v.Int32s[1])})
	case v.Int32s != nil:
		return v.Int32s[0], v.Int32s[1]
	case v.Int64s != nil && c.Meaning == parquet.Timestamp:
		return moments(v.Int64s[0]), moments(v.Int64s[1])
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

// moments is a time in microseconds as the log has it: in milliseconds, rounded down.
func moments(micros int64) string {
	return time.UnixMicro(micros).UTC().Truncate(time.Millisecond).Format("2006-01-02T15:04:05.000Z")
}
