package hudi

import (
	"context"
	"fmt"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Driver exposes tables to SQL as connector = 'hudi'. They are read as by [Source], but including lists, maps and structs.
func Driver() connector.Driver { return connector.Driver{Name: "hudi", Open: openTable} }

func openTable(ctx context.Context, d *connector.Definition) (connector.Table, error) {
	r, err := readingOf(d)
	if err != nil {
		return nil, err
	}
	h, err := open(ctx, r.location)
	if err != nil {
		return nil, err
	}
	defer h.Close() // It was only read.
	v, err := r.loadVersion(ctx, h)
	if err != nil {
		return nil, fmt.Errorf("hudi: reading %s: %w", h.root, err)
	}
	statistics := v.estimate()
	t := &lake.Defined{Of: v.schema, Follow: r.follow != 0, Estimate: func() table.Statistics { return statistics }}
	t.Read = func(request table.ScanRequest, columns table.Schema, conditions []table.Condition) operator.Source[table.Chunk] {
		r := r
		r.columns = columns
		r.pushed = conditions
		files := file.ParquetTable(r.location, t.Of, file.FoundBy(r.finder, r.follow != 0), file.ViewedBy(r.view))
		return &source[table.Chunk]{Source: files.Source(request), r: &r}
	}
	return t, nil
}

func readingOf(d *connector.Definition) (r reading, err error) {
	r.sql = true
	if r.location, err = d.Need("path"); err != nil {
		return r, err
	}
	if r.asOf = d.Option("instant"); r.asOf != "" && !validInstant.MatchString(r.asOf) {
		return r, &connector.OptionError{Option: "instant", Reason: invalidInstant(r.asOf)}
	}
	switch query := d.Option("query-type", "hoodie.datasource.query.type"); query {
	case "", "snapshot":
	case "read_optimized":
		r.readOptimized = true
	default:
		return r, &connector.OptionError{Option: "query-type", Reason: fmt.Sprintf("is %q, but must be 'snapshot' or 'read_optimized'; "+
			"for an incremental query, add WHERE _hoodie_commit_time > '…'", query)}
	}
	r.follow, err = d.Duration("follow")
	return r, err
}

// usualRow is the assumed size of a row in bytes, if no commit of the active timeline tells.
const usualRow = 100

// estimate extrapolates the number of rows from the files whose commits are on the active timeline.
func (v *version) estimate() (s table.Statistics) {
	rows, bytes := int64(1), int64(usualRow)
	for _, f := range v.files {
		size := v.stored[f.path].Size
		s.Bytes += size
		if f.rows > 0 {
			rows, bytes = rows+f.rows, bytes+size
		}
	}
	s.Rows = int64(float64(s.Bytes) * float64(rows) / float64(bytes))
	return s
}
