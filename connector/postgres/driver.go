package postgres

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Driver exposes tables to SQL as connector = 'postgres'. They are read as by [Table], and written as by [Sink], or by
// [ChangeSink] if they have a primary key. A table that is defined without columns gets the columns of the database
// table.
func Driver() connector.Driver {
	return connector.Driver{Name: "postgres", Takes: flow.AllChanges, ByKey: true, Into: into, WriteDatabase: writeDatabase,
		DeletesStaleRows: true, DatabaseSinkDefaults: dbrow.DatabaseSinkDefaults(),
		Open: func(ctx context.Context, d *connector.Definition) (connector.Table, error) {
			d.Option("epoch-table", resync.Option, dbrow.InexactKeyOption) // A table that is written may also be read.
			t, of, err := open(ctx, d.Reader(), d.Schema)
			if err != nil {
				return nil, err
			}
			t.Read = func(shape *dbrow.Shape, pushdown *dbrow.Pushdown) operator.Source[table.Chunk] {
				s := of(shape.Table())
				s.pushdown = pushdown
				return shape.Rows(cdc.Rows[dbrow.Held](s.driver()))
			}
			return t, nil
		}}
}

func named(d *connector.Definition) (url, name string, err error) {
	if name = d.Option("table", "table-name"); name == "" {
		name = d.Name
	}
	url, err = dbrow.URLOf(d)
	return url, name, err
}

// open returns a table with the given columns, or else with those of the database table. of creates a bounded source of it.
func open(ctx context.Context, r *connector.OptionReader, stored table.Schema) (_ *dbrow.Provider, of func(dbrow.Table) *source, _ error) {
	url, name, err := named(r.Definition)
	r.Check(err)
	trim := r.OneOf(paddingOption, "trim", "keep") != "keep"
	badValues := dbrow.BadValuesOf(r)
	if err := r.Err(); err != nil {
		return nil, nil, err
	}
	of = func(t dbrow.Table) *source {
		s := newSource(url, true)
		s.add(name, t)
		s.tables[0].trim = trim
		return s
	}
	t := &dbrow.Provider{Name: name, Of: stored, Tag: "pg", Estimate: of(dbrow.Table{}).estimate, PrimaryKey: of(dbrow.Table{}).primaryKey}
	t.BadValues = badValues
	t.Connect = func(ctx context.Context, shape *dbrow.Shape, _ *slog.Logger) (dbrow.Session, error) {
		return of(shape.Table()).lookupSession(ctx)
	}
	if t.Discovered = len(t.Of.Columns) == 0; t.Discovered {
		t.Of.Columns, err = of(dbrow.Table{}).columns(ctx, r.Definition)
	}
	return t, of, err
}

// columns queries the columns of the source's table for a definition that declares none.
func (s *source) columns(ctx context.Context, d *connector.Definition) ([]table.Column, error) {
	if s.err != nil {
		return nil, s.err
	}
	ctx, cancel := context.WithTimeout(ctx, connectWait)
	defer cancel()
	conn, err := s.connect(ctx, "source")
	if err != nil {
		return nil, err
	}
	defer hangUp(conn)
	c, err := s.tables[0].look(ctx, conn)
	if err != nil {
		return nil, s.failure("looking up the columns", err)
	}
	all := make([]table.Column, len(c.columns))
	for i, col := range c.columns {
		all[i] = table.Column{Name: col.Name, Type: typeNamed(col.SQL), Optional: true}
		if t := cmp.Or(all[i].Type.Element, &all[i].Type); t.Kind == table.Text && !slices.Contains(plainStrings, col.Type) {
			d.ReadAsText(col.Name, col.SQL)
		}
	}
	return all, nil
}

// plainStrings are the types that are compared as text is, or as its arrays are.
var plainStrings = []uint32{pgtype.TextOID, pgtype.VarcharOID, pgtype.NameOID, pgtype.TextArrayOID, pgtype.VarcharArrayOID, pgtype.NameArrayOID}

// typeNamed is the type that format_type has written. What package table has no kind for is text.
func typeNamed(name string) table.Type {
	if element, ok := strings.CutSuffix(name, "[]"); ok && element != "box" { // Boxes are separated by semicolons.
		return table.ArrayOf(typeNamed(element))
	}
	var digits, scale int
	if n, _ := fmt.Sscanf(name, "numeric(%d,%d)", &digits, &scale); n == 2 && digits <= table.MaxDigits && 0 <= scale && scale <= digits {
		return table.Type{Kind: table.Decimal, Digits: digits, Scale: scale}
	}
	if before, rest, ok := strings.Cut(name, "("); ok {
		_, behind, _ := strings.Cut(rest, ")")
		name = before + behind
	}
	if k, ok := tableKinds[name]; ok {
		return k.Of()
	}
	return table.Text.Of()
}

var tableKinds = map[string]table.Kind{"boolean": table.Bool, "smallint": table.Int16, "integer": table.Int32, "bigint": table.Int64, "real": table.Float32,
	"double precision": table.Float64, "numeric": table.Decimal, "bytea": table.Bytes, "uuid": table.UUID, "date": table.Date, "time without time zone": table.TimeOfDay,
	"timestamp without time zone": table.Timestamp, "timestamp with time zone": table.Instant, "interval": table.Interval, "json": table.JSON, "jsonb": table.JSON}

func into(d *connector.Definition) (operator.Sink[flow.Change[connector.Row]], error) {
	url, name, err := named(d)
	if err != nil {
		return nil, err
	}
	d.Option(paddingOption) // A table that is read may also be written.
	var opts []Option
	if len(d.Schema.Key) > 0 {
		opts = append(opts, Key(d.Schema.Key...))
	}
	if epochs := d.Option("epoch-table"); epochs != "" {
		opts = append(opts, EpochTable(epochs))
	}
	shape := dbrow.ShapeOf(d.Schema.Columns, "pg")
	s := newSink[flow.Change[connector.Row]](url, name, shape.Row, []int{0}, opts)
	s.changes = len(s.keys) > 0
	s.record = shape.Record
	s.sqlSink = true
	r := d.Reader()
	s.staleRows = resync.PolicyOf(r, s.changes)
	s.keyCheck = dbrow.NewKeyCheck(r)
	s.records = func() recordsOf[flow.Change[connector.Row]] { return (&dbrow.Loader{Shape: shape}).Load }
	return s, r.Err()
}
