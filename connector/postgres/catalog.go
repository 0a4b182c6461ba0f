package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// tableState is what the system catalogs contain about a captured table. A version is the xmin of a catalog row. It
// changes with every update of the row, so it also reveals an operation that has been undone.
type tableState struct {
	relationState
	// Named is the OID of the table that has the configured name, or 0.
	Named uint32
	// Publication is the OID and the version of the publication; it is empty if the publication does not exist.
	Publication string
	// Membership identifies the catalog rows through which the publication includes the table.
	Membership string
	// Listed indicates that the publication names the table itself.
	Listed    bool
	Published publishedState
	Key       primaryKey
	// Deferrable indicates that the primary key is deferrable, and therefore cannot be a replica identity.
	Deferrable bool
	// Child is the name of an inheritance child, if there is any.
	Child   string
	Columns []columnState
	// Partitions are the relations that store the rows: the leaf partitions, or else the table itself.
	Partitions []partitionState
}

// publishedState describes which changes of a table the publication sends.
type publishedState struct {
	Included bool
	// DML indicates that inserts, updates and deletions are published.
	DML, Truncate, ViaRoot bool
	// AsParent indicates that the table is a partition whose changes are sent as those of an ancestor.
	AsParent bool
	Filtered bool
	// Columns holds the numbers in the column list, if there is one.
	Columns []int
}

// relationState describes a table or a partition. The OID is 0 if it does not exist.
type relationState struct {
	OID  uint32
	Name string // qualified and quoted
	Kind string // relkind
	// Full indicates REPLICA IDENTITY FULL. Otherwise Identity lists the columns of the replica identity.
	Full     bool
	Identity []string
}

// primaryKey identifies a primary key constraint. The zero value stands for none.
type primaryKey struct {
	Constraint uint32 `json:"constraint"`
	File       uint32 `json:"file"` // the relfilenode of its index
}

type columnState struct {
	Num     int
	Name    string
	Version string
	Type    uint32
	// AsTime indicates that the job reads the column as a time, and not as text. The watcher sets it.
	AsTime bool
	// Labels identifies the labels of an enum, or the attributes of a composite type.
	Labels []string
	// Filled indicates that ADD COLUMN has given the existing rows a default. It is set only for new columns.
	Filled bool
	// Virtual indicates a virtual generated column.
	Virtual bool
	// Capturable indicates that the user may read the column, and that it is not generated.
	Capturable bool
}

type partitionState struct {
	relationState
	File     uint32 // relfilenode
	Link     string // the versions of the pg_inherits rows between the table and the partition
	Unlogged bool

	// The remaining fields are set by probe.

	// Created indicates that the partition was created in the table, and not attached to it.
	Created bool
	// EmptyAt is an LSN at which the partition's file was empty, or 0.
	EmptyAt uint64
	// KeptRows indicates that the partition has a row version that was written before the previous check. TRUNCATE and
	// ALTER TABLE leave none, whereas VACUUM FULL, CLUSTER and SET TABLESPACE preserve them.
	KeptRows bool
}

// relationColumns selects a relationState from the row c of pg_class.
const relationColumns = `c.oid::int8 AS oid, c.relkind AS kind, c.relreplident = 'f' AS "full",
	(SELECT format('%I.%I', nspname, c.relname) FROM pg_namespace WHERE oid = c.relnamespace) AS name,
	CASE WHEN c.relreplident <> 'f' THEN ARRAY(SELECT attname FROM pg_index JOIN pg_attribute ON attrelid = indrelid
		WHERE indrelid = c.oid AND indisvalid AND indimmediate AND attnum = ANY ((indkey::int2[])[:indnkeyatts - 1])
			AND (c.relreplident = 'd' AND indisprimary OR c.relreplident = 'i' AND indisreplident)) END AS identity`

// catalogQuery selects the current snapshot and a JSON array of tableState. It takes no lock on the tables. Its
// parameters are the OIDs (0 to go by the name), names and highest known column numbers of the tables, and the
// publication. {schemas} stands for schemaMembership.
const catalogQuery = `SELECT pg_current_snapshot()::text, json_agg(state ORDER BY wanted.n)::text
FROM unnest($1::int8[], $2::text[], $3::int[]) WITH ORDINALITY AS wanted(oid, name, known, n)
LEFT JOIN pg_class c ON c.oid = coalesce(nullif(wanted.oid, 0)::oid, to_regclass(wanted.name)::oid)
LEFT JOIN pg_publication pub ON pub.pubname = $4,
LATERAL (
	WITH RECURSIVE tree(oid, link) AS (SELECT c.oid, '' UNION ALL
		SELECT i.oid, link || i.version || '/' FROM tree, LATERAL (SELECT inhrelid, xmin FROM pg_inherits
			WHERE inhparent = tree.oid AND NOT inhdetachpending AND c.relkind = 'p' OFFSET 0) AS i(oid, version)
	), lineage(oid) AS (SELECT c.oid UNION SELECT relid::oid FROM pg_partition_ancestors(c.oid)
	), via(oid, token, listing) AS (SELECT lineage.oid, r.oid::text, to_jsonb(r) FROM lineage
		JOIN pg_publication_rel r ON prrelid = lineage.oid AND prpubid = pub.oid {schemas})
	SELECT ` + relationColumns + `, to_regclass(wanted.name)::oid::int8 AS named,
		pub.oid || ':' || pub.xmin AS publication,
		(SELECT string_agg(token, ' ' ORDER BY token) FROM via) AS membership,
		EXISTS (SELECT FROM via WHERE oid = c.oid AND listing IS NOT NULL) AS listed,
		json_build_object('included', pub.puballtables OR EXISTS (SELECT FROM via), 'viaRoot', pub.pubviaroot,
			'dml', pub.pubinsert AND pub.pubupdate AND pub.pubdelete, 'truncate', pub.pubtruncate,
			'asParent', pub.pubviaroot AND c.relispartition AND (pub.puballtables OR EXISTS (SELECT FROM via WHERE oid <> c.oid)),
			'filtered', (SELECT bool_and(listing->>'prqual' IS NOT NULL) FROM via WHERE oid = c.oid),
			'columns', (SELECT listing->'prattrs' FROM via WHERE oid = c.oid AND listing IS NOT NULL)) AS published,
		(SELECT json_build_object('constraint', k.oid::int8, 'file', (SELECT relfilenode::int8 FROM pg_class WHERE oid = conindid))
			FROM pg_constraint k WHERE conrelid = c.oid AND contype = 'p') AS key,
		(SELECT condeferrable FROM pg_constraint WHERE conrelid = c.oid AND contype = 'p') AS "deferrable",
		(SELECT min(inhrelid)::regclass::text FROM pg_inherits WHERE inhparent = c.oid AND c.relkind <> 'p'
			AND (SELECT relpersistence <> 't' FROM pg_class WHERE oid = inhrelid)) AS child,
		(SELECT json_agg(col ORDER BY num) FROM (
			SELECT a.attnum AS num, a.attname AS name, a.xmin::text AS version, a.atttypid::int8 AS type, a.attgenerated = 'v' AS virtual,
				a.attgenerated = '' AND has_column_privilege(a.attrelid, a.attnum, 'SELECT') AS capturable,
				CASE WHEN a.attnum > wanted.known THEN EXISTS (SELECT FROM tree
					WHERE (SELECT atthasmissing FROM pg_attribute WHERE attrelid = tree.oid AND attname = a.attname)) END AS filled,
				CASE WHEN a.atttypid >= 16384 THEN (
					WITH RECURSIVE used(oid) AS (SELECT a.atttypid UNION SELECT part FROM used, LATERAL (
						SELECT unnest(ARRAY[typelem, typbasetype] || ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = typrelid))
						FROM pg_type WHERE oid = used.oid) AS parts(part) WHERE part >= 16384)
					SELECT array_agg(label ORDER BY label) FROM used, LATERAL (
						SELECT e.oid || ':' || e.xmin FROM pg_enum e WHERE enumtypid = used.oid UNION ALL
						SELECT used.oid || '/' || string_agg(attnum::text, ',' ORDER BY attnum) FROM pg_attribute
						WHERE attrelid = (SELECT typrelid FROM pg_type WHERE oid = used.oid) AND attnum > 0 AND NOT attisdropped
					) AS labels(label) WHERE label IS NOT NULL) END AS labels
			FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped) AS col) AS columns,
		(SELECT json_agg(part ORDER BY part.oid) FROM tree, LATERAL (
			SELECT ` + relationColumns + `, c.relfilenode::int8 AS file, tree.link, c.relpersistence <> 'p' AS unlogged
			FROM pg_class c WHERE c.oid = tree.oid AND c.relkind <> 'p' OFFSET 0) AS part) AS partitions
) AS state`

// schemaMembership selects the rows of FOR TABLES IN SCHEMA, which exists from PostgreSQL 15 on. The version of the
// table's dependency on its schema changes with SET SCHEMA.
const schemaMembership = `UNION ALL SELECT lineage.oid, s.oid || ':' || d.xmin, NULL FROM lineage
	JOIN pg_depend d ON d.classid = 'pg_class'::regclass AND d.objid = lineage.oid AND d.refclassid = 'pg_namespace'::regclass
	JOIN pg_publication_namespace s ON s.pnnspid = d.refobjid AND s.pnpubid = pub.oid`

// catalogRequest selects the tables and the publication that readCatalog describes.
type catalogRequest struct {
	oids        []int64
	names       []string
	known       []int32
	publication string
}

// newCatalogRequest returns the request for the source's tables, by their configured names.
func (s *source) newCatalogRequest() catalogRequest {
	r := catalogRequest{oids: make([]int64, len(s.tables)), known: make([]int32, len(s.tables)), publication: s.publication}
	for _, t := range s.tables {
		r.names = append(r.names, t.configured)
	}
	return r
}

// serverMajor returns the major version of the server.
func serverMajor(conn *pgx.Conn) int {
	text := conn.PgConn().ParameterStatus("server_version")
	if end := strings.IndexFunc(text, func(r rune) bool { return r < '0' || r > '9' }); end >= 0 {
		text = text[:end]
	}
	major, _ := strconv.Atoi(text) // 0 selects the queries for the oldest version.
	return major
}

// readCatalog returns the state of the tables as JSON, which is cheap to compare, and the snapshot that it reflects.
func readCatalog(ctx context.Context, conn *pgx.Conn, r catalogRequest) (states string, seen xidSnapshot, err error) {
	schemas := ""
	if serverMajor(conn) >= 15 {
		schemas = schemaMembership
	}
	var text string
	err = conn.QueryRow(ctx, strings.Replace(catalogQuery, "{schemas}", schemas, 1), pgx.QueryExecModeCacheStatement,
		r.oids, r.names, r.known, r.publication).Scan(&text, &states)
	if err == nil {
		seen, err = parseXIDSnapshot(text)
	}
	return states, seen, err
}

// readStates is like readCatalog, and decodes the result.
func readStates(ctx context.Context, conn *pgx.Conn, r catalogRequest) (states []*tableState, _ xidSnapshot, _ error) {
	text, seen, err := readCatalog(ctx, conn, r)
	if err == nil {
		states, err = decodeStates(text)
	}
	return states, seen, err
}

func decodeStates(text string) (states []*tableState, err error) {
	if err := json.Unmarshal([]byte(text), &states); err != nil {
		return nil, fmt.Errorf("decoding the description of the tables: %w", err)
	}
	return states, nil
}

// xidSnapshot is a pg_snapshot: the set of transactions that had ended at some time.
type xidSnapshot struct {
	xmin, xmax uint32
	running    []uint32
}

func parseXIDSnapshot(text string) (xidSnapshot, error) {
	var xids []uint32
	for field := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ':' || r == ',' }) {
		xid, err := strconv.ParseUint(field, 10, 64)
		if err != nil {
			return xidSnapshot{}, fmt.Errorf("parsing the snapshot %q: %w", text, err)
		}
		xids = append(xids, uint32(xid)) // The WAL has no epochs.
	}
	if len(xids) < 2 {
		return xidSnapshot{}, fmt.Errorf("the snapshot %q is incomplete", text)
	}
	slices.Sort(xids[2:])
	return xidSnapshot{xmin: xids[0], xmax: xids[1], running: xids[2:]}, nil
}

// includes reports whether a committed transaction is visible in the snapshot.
func (s *xidSnapshot) includes(xid uint32) bool {
	_, running := slices.BinarySearch(s.running, xid)
	return int32(xid-s.xmax) < 0 && !running
}

// probe finds out how a partition came into the table, and whether its file is empty. It waits for an exclusive lock on
// the partition to be released.
//
// ATTACH PARTITION updates the pg_attribute rows of all user columns. So a relation was created as a partition if one
// of them still comes from the same command as the rows of the system columns. That must hold for each relation between
// the partition and the table, unless the link to it is already known.
func (p *partitionState) probe(ctx context.Context, conn *pgx.Conn, levels int) error {
	var empty bool
	var lsn string
	err := conn.QueryRow(ctx, `SELECT coalesce(pg_relation_size($1::int8::oid), 0) = 0,
		CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END::text,
		(SELECT count(*) = $2::int FROM pg_partition_ancestors($1::int8::oid) WITH ORDINALITY AS up(oid, level)
			WHERE level <= $2::int AND EXISTS (SELECT FROM pg_attribute a, pg_attribute system
				WHERE a.attrelid = up.oid AND a.attnum > 0 AND a.attinhcount > 0 AND system.attrelid = up.oid AND system.attnum = -1
					AND a.xmin = system.xmin AND a.cmin = system.cmin))`, int64(p.OID), levels).Scan(&empty, &lsn, &p.Created)
	if err != nil || !empty {
		return err
	}
	at, err := pglogrepl.ParseLSN(lsn)
	p.EmptyAt = uint64(at)
	return err
}

// probeRows sets KeptRows. before is the xmin of the snapshot of the previous check. The scan normally ends at the first
// row. Privileges on a table do not extend to its partitions, so the scan goes through the table if necessary.
func (p *partitionState) probeRows(ctx context.Context, conn *pgx.Conn, table string, before uint32) error {
	for _, from := range []string{p.Name, table} {
		err := conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM "+from+" WHERE tableoid = $1::int8::oid AND age(xmin) > age($2::text::xid))",
			int64(p.OID), strconv.FormatUint(uint64(before), 10)).Scan(&p.KeptRows)
		if !hasCode(err, "42501", "42P01") {
			return err
		}
	}
	return nil
}

// hasCode reports whether err is an error of the server with one of the SQLSTATE codes.
func hasCode(err error, codes ...string) bool {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && slices.Contains(codes, pg.Code)
}
