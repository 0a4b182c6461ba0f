package mysql

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Driver exposes tables to SQL as connector = 'mysql'. They are read as by [Table], and written as by [Sink], or by
// [ChangeSink] if they have a primary key. A table that is defined without columns gets the columns of the database
// table.
func Driver() connector.Driver {
	return connector.Driver{Name: "mysql", Takes: flow.AllChanges, ByKey: true, Into: into, WriteDatabase: writeDatabase,
		DeletesStaleRows: true, DatabaseSinkDefaults: dbrow.DatabaseSinkDefaults(),
		Open: func(ctx context.Context, d *connector.Definition) (connector.Table, error) {
			return sqlTables.Open(ctx, d.Reader())
		}}
}

var sqlTables = cdc.SQL{Tag: "mysql", Bounded: func(url, name string, t dbrow.Table, where *dbrow.Pushdown) cdc.Bounded {
	s := newSource(url, true)
	s.add(name, t)
	s.pushdown = where
	return cdc.Bounded{Err: s.err, Rows: cdc.Rows[dbrow.Held](s.driver()), Columns: s.columns, PrimaryKey: s.primaryKey, Estimate: s.estimate,
		Lookup: s.lookupSession}
}}

// ChangeDriver exposes change data capture to SQL as connector = 'mysql-cdc'. Tables are read as by [Changes], and the tables
// of a job that have the same value of the option 'shared-source' as by [AllChanges].
func ChangeDriver() connector.Driver {
	return connector.Driver{Name: "mysql-cdc", Metadata: dbrow.MetadataKeys, Open: openChanges, ReadDatabase: readDatabase}
}

func openChanges(ctx context.Context, d *connector.Definition) (connector.Table, error) {
	r := d.Reader()
	opts, settings := sourceOptions(r)
	d.Option("shared-source") // SQL groups the tables by it.
	c, stored := dbrow.NewCapture(r)
	c.Settings = settings
	c.Follow = func(tables []dbrow.Captured) operator.Source[flow.Change[dbrow.Held]] {
		s := newSource(settings["url"], false)
		for _, t := range tables {
			s.add(t.Name, t.Table)
			s.reusedKey = append(s.reusedKey, t.ReusedKey...)
		}
		return cdc.Changes[dbrow.Held](s.with(opts).driver())
	}
	own := new(source).with(opts)
	return sqlTables.OpenChanges(ctx, r, stored, c, own.skipTruncate || own.skipCascades)
}

// askWait is how long a server may take to tell the columns of a table.
const askWait = 15 * time.Second

// find queries the definition of the source's table over a connection of its own.
func (s *source) find(ctx context.Context) (*foundTable, error) {
	if s.err != nil {
		return nil, s.err
	}
	ctx, cancel := context.WithTimeout(ctx, askWait)
	defer cancel()
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close() // It was only asked.
	f, err := findTable(ctx, c, s.tables[0].name)
	if err != nil && !errors.Is(err, errMissing) {
		return nil, s.failure("looking up the columns", err)
	}
	return f, err
}

// columns queries the columns of the source's table for a definition that declares none.
func (s *source) columns(ctx context.Context, d *connector.Definition) (all []table.Column, _ error) {
	f, err := s.find(ctx)
	if err != nil {
		return nil, err
	}
	for _, c := range f.all {
		all = append(all, table.Column{Name: c.Name, Type: c.Type, Optional: true})
		if kind := strings.ToLower(c.dataType); c.Type.Kind == table.Text && !strings.HasSuffix(kind, "char") && !strings.HasSuffix(kind, "text") {
			d.ReadAsText(c.Name, kind)
		}
	}
	return all, nil
}

// primaryKey queries the columns of the primary key of the source's table.
func (s *source) primaryKey(ctx context.Context) ([]string, error) {
	f, err := s.find(ctx)
	if errors.Is(err, errMissing) { // The source reports that when it reads the table.
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return f.primary, nil
}

// estimate returns the server's estimates for the source's table.
func (s *source) estimate(ctx context.Context) (table.Statistics, error) {
	f, err := s.find(ctx)
	if err != nil {
		return table.Statistics{}, err
	}
	return table.Statistics{Rows: f.rows, Bytes: f.size}, nil
}

// typeOf returns the type of a column from its DATA_TYPE, COLUMN_TYPE, NUMERIC_PRECISION and NUMERIC_SCALE.
func typeOf(dataType, columnType, precision, scale string) table.Type {
	t := cmp.Or(kinds[strings.ToLower(dataType)], table.Text).Of()
	if strings.Contains(columnType, "unsigned") {
		t.Kind = cmp.Or(wider[t.Kind], t.Kind)
	}
	digits, _ := strconv.Atoi(precision) // other types have none
	if t.Kind == table.Decimal && digits <= table.MaxDigits {
		t.Digits = digits
		t.Scale, _ = strconv.Atoi(scale)
	}
	return t
}

// kinds lists the types that are not read as text. A time is an interval: it may be negative, or longer than a day.
var kinds = map[string]table.Kind{
	"tinyint": table.Int16, "smallint": table.Int16, "year": table.Int16, "mediumint": table.Int32, "int": table.Int32,
	"bigint": table.Int64, "bit": table.Int64, "float": table.Float32, "double": table.Float64, "decimal": table.Decimal,
	"date": table.Date, "datetime": table.Timestamp, "timestamp": table.Instant, "time": table.Interval, "json": table.JSON,
	"binary": table.Bytes, "varbinary": table.Bytes, "tinyblob": table.Bytes, "blob": table.Bytes, "mediumblob": table.Bytes,
	"longblob": table.Bytes, "vector": table.Bytes,
	"geometry": table.Bytes, "point": table.Bytes, "linestring": table.Bytes, "polygon": table.Bytes, "multipoint": table.Bytes,
	"multilinestring": table.Bytes, "multipolygon": table.Bytes, "geometrycollection": table.Bytes, "geomcollection": table.Bytes,
}

// wider are the kinds that hold integers without a sign.
var wider = map[table.Kind]table.Kind{table.Int16: table.Int32, table.Int32: table.Int64, table.Int64: table.Decimal}

type change = flow.Change[connector.Row]

func into(d *connector.Definition) (operator.Sink[change], error) {
	url, name, err := cdc.Named(d)
	if err != nil {
		return nil, err
	}
	var opts []Option
	if len(d.Schema.Key) > 0 {
		opts = append(opts, Key(d.Schema.Key...))
	}
	if epochs := d.Option("epoch-table"); epochs != "" {
		opts = append(opts, EpochTable(epochs))
	}
	shape := dbrow.ShapeOf(d.Schema.Columns, "mysql")
	s := newSink(url, name, shape.Row, []int{0}, opts)
	s.changes, s.sqlSink = len(s.keys) > 0, true
	r := d.Reader()
	s.staleRows = resync.PolicyOf(r, s.changes)
	s.keyCheck = dbrow.NewKeyCheck(r)
	return sinkOf(s, func() recordsOf[change] { return (&dbrow.Loader{Shape: shape}).Load }), r.Err()
}
