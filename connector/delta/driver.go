package delta

import (
	"context"
	"fmt"
	"sync"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/evolve"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Driver exposes tables to SQL as connector = 'delta', by path or by name in Unity Catalog. They are read as by
// [Source], but including lists, maps and structs, and written as by [Sink], or by [ChangeSink] if they have a primary key. The
// tables that it opens implement [evolve.Table].
func Driver() connector.Driver {
	return connector.Driver{Name: "delta", Append: appendRows, Into: changeRows, Takes: flow.AllChanges, ByKey: true, DeletesStaleRows: true, Open: openTable,
		WriteDatabase: writeDatabase}
}

func openTable(ctx context.Context, d *connector.Definition) (connector.Table, error) {
	location, catalog, err := tableOf(d)
	if err != nil {
		return nil, err
	}
	d.Option("partition-by", "merge-files", "stale-rows") // The same definition may be written.
	propertiesOf(d)
	options := d.Reader()
	m := lake.Choose(options, "version")
	r := reading{location: location, catalog: catalog, version: newest, time: m.Time, follow: m.Follow, sql: true,
		feed: options.Bool("read-change-feed", false), start: lake.Number(options, "starting-version")}
	if m.Number != nil {
		r.version = *m.Number
	}
	if r.start != nil && !r.feed {
		options.Fail("starting-version", "applies to the change data feed; add 'read-change-feed' = 'true', or use version for time travel")
	}
	if err := options.Err(); err != nil {
		return nil, err
	}
	t := &lake.Defined{Follow: m.Follow != 0}
	t.Read = func(request table.ScanRequest, columns table.Schema, conditions []table.Condition) operator.Source[table.Chunk] {
		r := r
		r.columns = columns
		r.pushed = conditions
		return newSource(&r, t.Chunks(request))
	}
	alter := func(ctx context.Context, changes []evolve.Change) error { return AlterTable(ctx, d, changes) }
	return lake.Evolving{Defined: t, Change: alter}, r.describe(ctx, t)
}

// describe finds the columns and the size of what is read.
func (r *reading) describe(ctx context.Context, t *lake.Defined) error {
	r, err := r.resolve(ctx, "")
	if err != nil {
		return err
	}
	l, err := open(r.with(ctx), r.location)
	if err != nil {
		return err
	}
	defer l.Close() // It was only read.
	s, err := l.load(ctx, r.version, r.time)
	if err != nil {
		return err
	}
	if err := s.protocol.readable(&s.metaData); err != nil {
		return fmt.Errorf("delta: reading %s: %w", l.at, err)
	}
	schema, err := s.metaData.schema()
	if err != nil {
		return err
	}
	for _, c := range schema.Fields {
		t.Add(c.Name, c.field().SQLType(kinds))
	}
	if len(t.Of.Columns) == 0 {
		return fmt.Errorf("delta: reading %s: %w: all of its columns, %q, have types that cannot be read",
			l.at, ErrUnsupported, schema.names())
	}
	if r.feed {
		for _, c := range feedColumns {
			t.Add(c.Name, c.field().SQLType(kinds))
		}
	}
	t.Estimate = sync.OnceValue(func() table.Statistics { return estimate(s.ordered()) })
	return nil
}
