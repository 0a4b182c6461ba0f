package iceberg

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/evolve"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Driver exposes tables to SQL as connector = 'iceberg', by path or by name in a REST catalog or a Hive Metastore. They
// are read as by [Source], but including lists, maps and structs. They are written as by [Sink], or by [ChangeSink]
// if they have a primary key. The tables that it opens implement [evolve.Table].
func Driver() connector.Driver {
	return connector.Driver{Name: "iceberg", Append: appendRows, Into: changeRows, Takes: flow.AllChanges, ByKey: true, DeletesStaleRows: true, OpenArchive: openArchived, WriteDatabase: writeDatabase, Open: func(ctx context.Context, d *connector.Definition) (connector.Table, error) {
		name, in, err := nameOf(d)
		if err != nil {
			return nil, err
		}
		// The same definition may be written.
		d.Option("partition-by", "expire-after", "merge-files", "delete-files", "stale-rows", "add-columns", "ignore-rollbacks", "location")
		options := d.Reader()
		m := lake.Choose(options, "snapshot")
		feed := options.Bool("read-change-feed", false)
		if err := options.Err(); err != nil {
			return nil, err
		}
		branch, tag := d.Option("branch"), d.Option("tag")
		of := func(columns table.Schema) *reading {
			return &reading{name: name, catalog: in, snapshot: m.Number, time: m.Time, follow: m.Follow, columns: columns, sql: true,
				branch: branch, tag: tag, feed: feed}
		}
		if of(table.Schema{}).ambiguous() {
			option := "tag"
			if branch != "" {
				option = "branch"
			}
			return nil, &connector.OptionError{Option: option, Reason: "conflicts with another option; keep only one of branch, tag, snapshot and at"}
		}
		t := &lake.Defined{Follow: m.Follow != 0}
		t.Read = func(request table.ScanRequest, columns table.Schema, conditions []table.Condition) operator.Source[table.Chunk] {
			r := of(columns)
			r.pushed = conditions
			r.others = t.Of.Names()
			return &source[table.Chunk]{r: r, parquet: t.Chunks(request)}
		}
		alter := func(ctx context.Context, changes []evolve.Change) error { return AlterTable(ctx, d, changes) }
		return lake.Evolving{Defined: t, Change: alter}, of(table.Schema{}).describe(ctx, t)
	}}
}

// nameOf is the name of a definition's table, and its catalog if it has one.
func nameOf(d *connector.Definition) (string, catalogs, error) {
	url := d.Option("catalog", "uri")
	options := d.Reader()
	kind := options.OneOf("catalog-type", "hive", "rest")
	options.Advise("catalog-type", "for a table without a catalog, remove it and set path")
	switch {
	case options.Err() != nil:
		return "", nil, options.Err()
	case kind == "hive", kind == "" && (strings.HasPrefix(url, "thrift:") || d.Option("hive-conf-dir") != ""):
		m, err := lake.MetastoreOf(d)
		return cmp.Or(d.Option("table"), d.Name), &hive{m}, err
	case url == "":
		path, err := d.Need("path")
		return path, nil, err
	}
	r, err := restOf(url, d)
	if err != nil {
		return "", nil, err
	}
	return cmp.Or(d.Option("table"), d.Name), r, nil
}

// describe finds the columns and the size of what is read.
func (r *reading) describe(ctx context.Context, to *lake.Defined) error {
	t, c, err := r.load(ctx)
	if err != nil {
		return explainNoTable(err)
	}
	defer c.Close() // It was only read.
	if t, err = r.onBranch(t); err != nil {
		return err
	}
	s, err := r.choose(t)
	if err != nil {
		return err
	}
	for _, c := range r.schemaOf(t, s).Fields {
		to.Add(c.Name, c.field().SQLType(kinds))
	}
	if len(to.Of.Columns) == 0 {
		return fmt.Errorf("iceberg: reading %s: %w: its columns %q all have types that cannot be read",
			t.name, ErrUnsupported, r.schemaOf(t, s).names())
	}
	if r.feed {
		for _, c := range feedColumns.Columns {
			to.Add(c.Name, c.Type)
		}
	}
	estimate := s.totals()
	to.Estimate = func() table.Statistics { return estimate }
	return nil
}
