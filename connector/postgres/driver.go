package postgres

import (
	"cmp"
	"context"
	"fmt"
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
			r := d.Reader()
			return sqlTables(trimsPadding(r)).Open(ctx, r)
		}}
}

func trimsPadding(r *connector.OptionReader) bool {
	return r.OneOf(paddingOption, "trim", "keep") != "keep"
}

func sqlTables(trim bool) cdc.SQL {
	return cdc.SQL{Tag: "pg", Bounded: func(url, name string, t dbrow.Table, where *dbrow.Pushdown) cdc.Bounded {
		s := newSource(url, true)
		s.add(name, t)
		s.pushdown = where
		s.tables[0].trim = trim
		return cdc.Bounded{Err: s.err, Rows: cdc.Rows[dbrow.Held](s.driver()), Columns: s.columns, PrimaryKey: s.primaryKey, Estimate: s.estimate,
			Lookup: s.lookupSession}
	}}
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
	url, name, err := cdc.Named(d)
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
