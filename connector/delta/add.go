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
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/parquet"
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
	st, err := c.w.storageOf(c.state.header)
	if err != nil {
		return nil, err
	}
	files := make([]dataFile, len(written))
	group, gctx := errgroup.WithContext(ctx)
	group.SetLimit(inspectors)
	for i, f := range written {
		group.Go(func() (err error) {
			files[i], err = c.inspect(gctx, st, f)
			switch {
			case isMissing(err):
				return c.lost(f.Name)
			case err != nil:
				return fmt.Errorf("delta: inspecting %s/%s: %w", c.log.at, f.Name, err)
			}
			return nil
		})
	}
	return files, group.Wait()
}

func isMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, store.ErrNotFound)
}

// lost returns the error for a file of a checkpoint that does not exist.
func (c *committer) lost(name string) error {
	return flow.CodeTargetDiverged.Wrap(changed(c.log.at, "the job's file %s was deleted before the job committed it, probably by VACUUM",
		name),
		c.w.rewrite())
}

// inspect derives the partition values and the statistics of a file.
func (c *committer) inspect(ctx context.Context, st *storage, f file.Written) (d dataFile, err error) {
	d.Path = logPath(f)
	d.DataChange = true
	d.Size = f.Size
	d.ModificationTime = time.Now().UnixMilli()
	if d.PartitionValues, err = st.partitionValues(f.Name); err != nil {
		return d, err
	}
	r, footer, err := lake.OpenParquet(ctx, c.log, c.log.root+"/"+f.Name, f.Size)
	if err != nil {
		return d, err
	}
	defer r.Close()
	for i := range footer.Columns {
		footer.Columns[i] = st.interpret(footer.Columns[i])
	}
	s, err := statsOf(r, footer, f.Records, d.PartitionValues)
	if err != nil {
		return d, err
	}
	b, err := json.Marshal(s)
	d.columns = footer.Columns
	d.nulls = s.NullCount
	d.Stats = string(b)
	return d, err
}
