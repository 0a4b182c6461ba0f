package postgres

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// sourceColumn is the catalog's description of a column.
type sourceColumn struct {
	Name string
	Type uint32 // the base type, if the column's type is a domain
	Send string // the function that writes the binary format; "" if there is none
	SQL  string // the name of the column's type
	// Apart is true if long values are stored out of line (TOAST), so that the WAL may omit them.
	Apart bool
	// Made is true for a generated column that logical replication omits. Expression is its generation expression.
	Made       bool
	Expression string
}

// baseType is the SQL for the type that remains of the pg_type row t when all domains are removed.
const baseType = `CASE WHEN t.typbasetype = 0 THEN t.oid ELSE (
	WITH RECURSIVE chain AS (SELECT t.oid, t.typbasetype
		UNION ALL SELECT b.oid, b.typbasetype FROM chain JOIN pg_type b ON b.oid = chain.typbasetype)
	SELECT oid FROM chain WHERE typbasetype = 0) END`

// sourceColumns queries the columns of a table.
func sourceColumns(ctx context.Context, conn *pgx.Conn, oid int64) ([]sourceColumn, error) {
	rows, _ := conn.Query(ctx, `SELECT a.attname::text AS name, `+baseType+` AS type, coalesce(p.proname::text, '') AS send,
			format_type(a.atttypid, a.atttypmod) AS sql, a.attlen = -1 AND a.attstorage IN ('x', 'e') AS apart,
			a.attgenerated = 'v' OR a.attgenerated = 's' AND current_setting('server_version_num')::int < 180000 AS made,
			CASE WHEN a.attgenerated = '' THEN '' ELSE pg_get_expr(d.adbin, d.adrelid, true) END AS expression
		FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid LEFT JOIN pg_proc p ON p.oid = t.typsend
		LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
		WHERE a.attrelid = $1::int8::oid AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum`, oid)
	return pgx.CollectRows(rows, pgx.RowToStructByName[sourceColumn]) // It also returns the error of Query.
}

// generated returns the error of a generated column that the replication stream does not contain.
func (t *sourceTable) generated(c sourceColumn) error {
	remedy := t.Exclusion() + ", and compute the value in the program: " + c.Expression
	if t.SQL() {
		remedy = fmt.Sprintf("list the columns in the table's definition, and either leave this one out or "+
			"make it a computed column: %s AS %s", quoted(pgx.Identifier{c.Name}), c.Expression)
	}
	return userFailure("column %q of table %s is a generated column, which logical replication omits "+
		"(only stored ones are sent, from PostgreSQL 18 on); %s", c.Name, quoted(t.name), remedy)
}

// sentType describes how the server sends the values of a type.
type sentType struct {
	Send string // the function that writes its binary format
	Base uint32 // the base type of a domain, or the type itself
	SQL  string
}

// typesSent queries the types that have a binary format. The WAL may contain types that no table has any more.
func typesSent(ctx context.Context, conn *pgx.Conn) (map[uint32]sentType, error) {
	rows, err := conn.Query(ctx, `SELECT t.oid, `+baseType+`, p.proname::text, format_type(t.oid, NULL)
		FROM pg_type t JOIN pg_proc p ON p.oid = t.typsend WHERE t.typtype <> 'c' AND t.typtype <> 'p'`)
	if err != nil {
		return nil, err
	}
	types := map[uint32]sentType{}
	var oid uint32
	var t sentType
	_, err = pgx.ForEachRow(rows, []any{&oid, &t.Base, &t.Send, &t.SQL}, func() error { types[oid] = t; return nil })
	return types, err
}

// typeMessage handles the description of a type that is not built in, which precedes a Relation message that uses it.
// It matters for a type that has been dropped, or was created after the stream was opened. For a domain, the message
// names the base type.
func (d *decoder) typeMessage(b []byte) {
	oid := binary.BigEndian.Uint32(b)
	if _, known := d.types[oid]; known {
		return
	}
	schema, b := zeroEnded(b[4:])
	name, _ := zeroEnded(b)
	d.types[oid] = sentType{Base: oid, SQL: name}
	if builtin, ok := d.values.TypeForName(name); ok && schema == "" { // pg_catalog
		d.types[oid] = sentType{Send: d.types[builtin.OID].Send, Base: builtin.OID, SQL: name}
	}
}

// column describes a column of a Relation message. A type that is not known can be read as text.
func (d *decoder) column(oid uint32) sourceColumn {
	if t, known := d.types[oid]; known {
		return sourceColumn{Send: t.Send, Type: t.Base, SQL: t.SQL}
	}
	return sourceColumn{Type: oid, SQL: fmt.Sprint("OID ", oid)}
}

// primaryKey queries the columns of the primary key of the source's table.
func (s *source) primaryKey(ctx context.Context) ([]string, error) {
	conn, err := s.connect(ctx, "source")
	if err != nil {
		return nil, err
	}
	defer hangUp(conn)
	rows, _ := conn.Query(ctx, `SELECT attname::text FROM pg_constraint JOIN pg_attribute ON attrelid = conrelid AND attnum = ANY (conkey)
		WHERE conrelid = to_regclass($1) AND contype = 'p'`, quoted(s.tables[0].name))
	return pgx.CollectRows(rows, pgx.RowTo[string]) // It also returns the error of Query.
}
