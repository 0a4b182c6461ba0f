package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// tableDefinition has the keys, columns and privileges of a table or a view, for all kinds of sources. Unlike a [tableState], it is
// not polled, and does not need a server that supports change data capture.
type tableDefinition struct {
	OID                int64
	Schema, Name       string
	Kind               string // relkind: r a table, p a partitioned one, v a view
	Identity           string // relreplident: d the primary key, i an index, f all columns, n nothing
	Rows               int64  // an estimate, or 0
	Readable, Filtered bool   // by the user, and by row-level security
	LastNum            int    // the highest number of a column, which may have been dropped
	// Key has the numbers of the columns of the identity's index, or else of a primary key that is not deferrable.
	Key        []int
	Primary    []string
	Deferrable bool
	// These describe a unique index of NOT NULL columns, if there is one.
	Unique     int64
	UniqueName string
	UniqueKey  []int
	Extension  string // to which it belongs
	Owned      bool   // by the user

	columns []sourceColumn // see readColumns
}

const definitionQuery = `SELECT c.oid::int8, nspname::text, relname::text, relkind::text, relreplident::text,
	greatest(CASE WHEN relkind = 'p' THEN (SELECT sum(greatest(reltuples, 0)) FROM pg_inherits JOIN pg_class ON oid = inhrelid WHERE inhparent = c.oid)
		ELSE reltuples END, 0)::int8,
	coalesce(has_table_privilege(c.oid, 'SELECT') AND has_schema_privilege(n.oid, 'USAGE'), false), coalesce(row_security_active(c.oid), false),
	relnatts::int,
	(SELECT (indkey::int2[])[:indnkeyatts - 1]::int[] FROM pg_index WHERE indrelid = c.oid AND indisvalid AND indimmediate
		AND CASE relreplident WHEN 'i' THEN indisreplident ELSE indisprimary END),
	(SELECT array_agg(attname::text ORDER BY attnum) FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (k.conkey)), k.condeferrable IS TRUE,
	coalesce(u.oid, 0), coalesce(u.name, ''), u.key,
	coalesce((SELECT min(extname::text) FROM pg_depend JOIN pg_extension e ON e.oid = refobjid
		WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e'),
		(SELECT extname::text FROM pg_extension WHERE extname = 'pg_repack' AND nspname = 'repack'), ''),
	pg_has_role(relowner, 'USAGE')
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
LEFT JOIN LATERAL (SELECT conkey, condeferrable FROM pg_constraint WHERE conrelid = c.oid AND contype = 'p' LIMIT 1) AS k ON true
LEFT JOIN LATERAL (SELECT indexrelid::int8, (SELECT quote_ident(relname) FROM pg_class WHERE oid = indexrelid), (indkey::int2[])[:indnkeyatts - 1]::int[]
	FROM pg_index WHERE indrelid = c.oid AND indisunique AND indisvalid AND indimmediate AND indpred IS NULL
		AND indnkeyatts = (SELECT count(*) FROM pg_attribute WHERE attrelid = c.oid AND attnotnull AND attgenerated = ''
			AND attnum = ANY ((indkey::int2[])[:indnkeyatts - 1]))
	ORDER BY indisprimary DESC, indexrelid LIMIT 1) AS u(oid, name, key) ON true`

// readDefinitions returns the relations whose row c of pg_class meets a condition, without their columns. It takes no lock.
func readDefinitions(ctx context.Context, conn *pgx.Conn, condition string, args ...any) ([]*tableDefinition, error) {
	rows, _ := conn.Query(ctx, definitionQuery+" WHERE "+condition+" ORDER BY 2, 3", args...) // CollectRows returns its error.
	return pgx.CollectRows(rows, pgx.RowToAddrOfStructByPos[tableDefinition])
}

// sourceColumn is the definition of a column.
type sourceColumn struct {
	Table int64
	Num   int
	Name  string
	// Declared, Modifier and SQL are those of the column's type. The fields from Type to Array refer to the base type of a domain.
	Declared       uint32
	Modifier       int32
	SQL            string
	Type           uint32
	BaseSQL        string
	Send           string // the function that writes the binary format; "" if there is none
	BuiltIn, Array bool
	// Apart is true if long values are stored out of line (TOAST), so that the WAL may omit them.
	Apart bool
	// Generated is true for a generated column that logical replication omits. Expression is its generation expression.
	Generated  bool
	Expression string
	// Comparable indicates that a comparison with a parameter has the order of ORDER BY. The server does not find the operators of a type
	// outside the search path, or of a domain over an enum, and does not infer the type of a composite parameter.
	Comparable bool
	Collation  string
}

const columnQuery = `SELECT attrelid::int8, attnum::int, attname::text, atttypid, atttypmod, format_type(atttypid, atttypmod),
	b.oid, format_type(b.oid, CASE WHEN t.typbasetype = 0 THEN atttypmod ELSE t.typtypmod END),
	coalesce((SELECT proname::text FROM pg_proc WHERE oid = t.typsend), ''),
	b.typnamespace = 'pg_catalog'::regnamespace AND b.typname !~ '^_?reg', b.typcategory = 'A' AND b.typdelim = ',',
	attlen = -1 AND attstorage IN ('x', 'e'),
	attgenerated = 'v' OR attgenerated = 's' AND current_setting('server_version_num')::int < 180000,
	CASE WHEN $2::bool AND attgenerated <> ''
		THEN (SELECT pg_get_expr(adbin, adrelid, true) FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum) ELSE '' END,
	t.typtype = 'e' OR b.typtype IN ('b', 'r') AND b.typname !~ '^_?reg' AND pg_type_is_visible(b.oid) IS TRUE,
	coalesce((SELECT format('%s.%I', collnamespace::regnamespace, collname) FROM pg_collation WHERE oid = attcollation), '')
FROM pg_attribute JOIN pg_type t ON t.oid = atttypid, LATERAL (SELECT * FROM pg_type WHERE oid = (SELECT ` + baseType + `) OFFSET 0) AS b
WHERE attrelid = ANY ($1::int8[]::oid[]) AND attnum > 0 AND NOT attisdropped ORDER BY 1, 2`

// readColumns adds the columns to definitions. Their expressions are optional, because the server locks a table to print them.
func readColumns(ctx context.Context, conn *pgx.Conn, tables []*tableDefinition, expressions bool) error {
	var oids []int64
	byOID := map[int64]*tableDefinition{}
	for _, t := range tables {
		oids = append(oids, t.OID)
		byOID[t.OID] = t
	}
	rows, _ := conn.Query(ctx, columnQuery, oids, expressions) // CollectRows returns its error.
	columns, err := pgx.CollectRows(rows, pgx.RowToStructByPos[sourceColumn])
	for _, c := range columns {
		byOID[c.Table].columns = append(byOID[c.Table].columns, c)
	}
	return err
}
