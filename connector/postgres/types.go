package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// baseType is the SQL for the type that remains of the pg_type row t when all domains are removed.
const baseType = `CASE WHEN t.typbasetype = 0 THEN t.oid ELSE (
	WITH RECURSIVE chain AS (SELECT t.oid, t.typbasetype
		UNION ALL SELECT b.oid, b.typbasetype FROM chain JOIN pg_type b ON b.oid = chain.typbasetype)
	SELECT oid FROM chain WHERE typbasetype = 0) END`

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

// describeType handles the description of a type that is not built in, which precedes a Relation message that uses it.
// It matters for a type that has been dropped, or was created after the stream was opened. For a domain, the message
// names the base type.
func (d *decoder) describeType(oid uint32, schema, name string) {
	if _, known := d.types[oid]; known {
		return
	}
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
	found, err := s.tables[0].find(ctx, conn)
	if len(found) == 0 {
		return nil, err
	}
	return found[0].Primary, nil
}
