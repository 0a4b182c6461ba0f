package hudi

import (
	"context"
	"fmt"

	"github.com/weirflow/weir/connector"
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
		return newSource(&r, t.Chunks(request))
	}
	return t, nil
}

func readingOf(d *connector.Definition) (reading, error) {
	options := d.Reader()
	r := reading{sql: true, location: options.Need("path"), asOf: d.Option("instant"), follow: options.Duration("follow")}
	if r.asOf != "" && !validInstant.MatchString(r.asOf) {
		options.Fail("instant", "%s", invalidInstant(r.asOf))
	}
	query := options.Alias("query-type", "hoodie.datasource.query.type")
	r.readOptimized = options.OneOf(query, "snapshot", "read_optimized") == "read_optimized"
	options.Advise(query, "for an incremental query, add WHERE _hoodie_commit_time > '…'")
	return r, options.Err()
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
