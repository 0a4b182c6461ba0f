package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/flow"
)

// databaseCatalog keeps the tables of a replication in step with the system catalogs. Like the watcher of single tables, it
// acts on the present catalogs, which may be ahead of the position in the WAL.
type databaseCatalog struct {
	*watcher
	tracker *replica.Tracker
	tables  map[uint32]*replicatedTable
	oids    map[replica.Name]uint32
	// encoded is the stored form of tables. It is out of date if the guard's field modified is set.
	encoded  string
	starting bool
	// removed indicates that a table has got entries in its field Removed.
	removed bool
	// wanted has the OIDs of the selected tables, including the blocked ones.
	wanted []int64
}

// rawText reports whether the database may have text that is invalid in any encoding.
func (c *databaseCatalog) rawText() bool {
	return c.conn.PgConn().ParameterStatus("server_encoding") == "SQL_ASCII"
}

// encoding returns the setting with which rows are read. The server would end the stream of all tables at an invalid byte.
func (c *databaseCatalog) encoding() string {
	if c.rawText() {
		return "client_encoding = SQL_ASCII"
	}
	return "client_encoding = UTF8"
}

func (s *source) newDatabaseCatalog(at place, t *replica.Tracker) (*databaseCatalog, error) {
	w := &watcher{guard: &guard{policy: &policy{}, modified: true}, source: s, log: t.Log(), xmin: at.Checked}
	w.database = &databaseCatalog{watcher: w, tracker: t, tables: map[uint32]*replicatedTable{}}
	var stored []*replicatedTable
	if err := replica.DecodeTables(at.Tables, &stored); err != nil {
		return nil, flow.CodeStateUnusable.Wrap(userFailure("the table definitions in the checkpoint cannot be decoded: %w", err),
			dbrow.Resnapshot)
	}
	for _, table := range stored {
		w.database.removed = w.database.removed || table.Removed != nil
		w.database.tables[table.Baseline.OID] = table
		w.database.wanted = append(w.database.wanted, int64(table.Baseline.OID))
	}
	return w.database, nil
}

func (c *databaseCatalog) encode() (_ string, err error) {
	if !c.modified {
		return c.encoded, nil
	}
	all := make([]*replicatedTable, 0, len(c.tables))
	for _, oid := range slices.Sorted(maps.Keys(c.tables)) {
		all = append(all, c.tables[oid])
	}
	c.encoded, err = c.tracker.EncodeTables(all)
	c.modified = false
	return c.encoded, err
}

func (c *databaseCatalog) named(n replica.Name) *replicatedTable { return c.tables[c.oids[n]] }

// fingerprintQuery selects the current snapshot, and a number that changes with all DDL that concerns the tables $1 or creates
// one. It is much faster than catalogQuery. The verb stands for the rows of FOR TABLES IN SCHEMA.
const fingerprintQuery = `SELECT pg_current_snapshot()::text, count(*) || ':' || coalesce(sum(hashtextextended(xmin::text, id::int8)), 0)
FROM (SELECT oid, xmin FROM pg_class WHERE oid >= 16384 AND relkind IN ('r', 'p', 'f', 'c') AND relpersistence <> 't'
	UNION ALL SELECT attrelid, xmin FROM pg_attribute WHERE attnum > 0
		AND attrelid = ANY ($1::int8[]::oid[] || ARRAY(SELECT oid FROM pg_class WHERE oid >= 16384 AND relkind = 'c'))
	UNION ALL SELECT indexrelid, xmin FROM pg_index WHERE indisunique AND indrelid >= 16384
		AND (SELECT relpersistence <> 't' FROM pg_class WHERE oid = indrelid)
	UNION ALL SELECT inhrelid, xmin FROM pg_inherits UNION ALL SELECT oid, xmin FROM pg_enum
	UNION ALL SELECT oid, xmin FROM pg_namespace WHERE nspname !~ '^pg_'
	UNION ALL SELECT oid, xmin FROM pg_publication UNION ALL SELECT oid, xmin FROM pg_publication_rel %s) AS versions (id, xmin)`

func (c *databaseCatalog) fingerprint(ctx context.Context) (text string, seen xidSnapshot, err error) {
	schemas := ""
	if serverMajor(c.conn) >= 15 {
		schemas = "UNION ALL SELECT oid, xmin FROM pg_publication_namespace"
	}
	var snapshot string
	err = c.conn.QueryRow(ctx, fmt.Sprintf(fingerprintQuery, schemas), pgx.QueryExecModeCacheStatement, c.wanted).Scan(&snapshot, &text)
	if err == nil {
		seen, err = parseXIDSnapshot(snapshot)
	}
	return text, seen, err
}

// serverIdentity is an expression for the server and the database of a connection.
const serverIdentity = "concat_ws('/', extract(epoch FROM pg_postmaster_start_time()), current_setting('port'), current_database())"

// listQuery selects the users' tables, as [listedTable]. $1 is the publication.
const listQuery = `SELECT c.oid::int8, nspname::text, relname::text,
	(CASE WHEN relkind = 'p' THEN (SELECT sum(greatest(reltuples, 0)) FROM pg_inherits JOIN pg_class ON oid = inhrelid WHERE inhparent = c.oid)
		WHEN reltuples >= 0 THEN reltuples END)::int8,
	coalesce(has_table_privilege(c.oid, 'SELECT') AND has_schema_privilege(n.oid, 'USAGE'), false), coalesce(row_security_active(c.oid), false),
	relnatts::int,
	(SELECT (indkey::int2[])[:indnkeyatts - 1]::int[] FROM pg_index WHERE indrelid = c.oid AND indisvalid AND indimmediate
		AND CASE relreplident WHEN 'i' THEN indisreplident ELSE indisprimary END),
	coalesce(u.oid, 0), coalesce(u.name, ''), u.key,
	coalesce((SELECT min(extname::text) FROM pg_depend JOIN pg_extension e ON e.oid = refobjid
		WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e'),
		(SELECT extname::text FROM pg_extension WHERE extname = 'pg_repack' AND nspname = 'repack'), ''),
	EXISTS (SELECT FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid WHERE prrelid = c.oid AND pubname = $1),
	pg_has_role(relowner, 'USAGE')
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
LEFT JOIN LATERAL (SELECT indexrelid::int8, (SELECT quote_ident(relname) FROM pg_class WHERE oid = indexrelid), (indkey::int2[])[:indnkeyatts - 1]::int[]
	FROM pg_index WHERE indrelid = c.oid AND indisunique AND indisvalid AND indimmediate AND indpred IS NULL
		AND indnkeyatts = (SELECT count(*) FROM pg_attribute WHERE attrelid = c.oid AND attnotnull AND attgenerated = ''
			AND attnum = ANY ((indkey::int2[])[:indnkeyatts - 1]))
	ORDER BY indisprimary DESC, indexrelid LIMIT 1) AS u(oid, name, key) ON true
WHERE c.oid >= 16384 AND relkind IN ('r', 'p') AND NOT relispartition AND relpersistence <> 't' AND nspname <> 'information_schema'
ORDER BY 2, 3`

type listedTable struct {
	OID                int64
	Schema, Table      string
	Rows               *int64
	Readable, Filtered bool
	LastNum            int   // the highest number of a column, which may have been dropped
	Key                []int // the numbers of the columns
	// These describe a unique index of NOT NULL columns, if there is one.
	Unique        int64
	UniqueName    string
	UniqueKey     []int
	Extension     string // to which it belongs
	Listed, Owned bool   // by the publication, and by the user
}

// attributeQuery selects the columns of the tables $1, as [attribute].
const attributeQuery = `SELECT attrelid::int8, attnum::int, attname::text, atttypid, atttypmod,
	format_type(b.oid, CASE WHEN t.typbasetype = 0 THEN atttypmod ELSE t.typtypmod END),
	b.typnamespace = 'pg_catalog'::regnamespace AND b.typname !~ '^_?reg', b.typcategory = 'A' AND b.typdelim = ',',
	attgenerated = 'v' OR attgenerated = 's' AND current_setting('server_version_num')::int < 180000
FROM pg_attribute JOIN pg_type t ON t.oid = atttypid, LATERAL (SELECT * FROM pg_type WHERE oid = (SELECT ` + baseType + `) OFFSET 0) AS b
WHERE attrelid = ANY ($1::int8[]::oid[]) AND attnum > 0 AND NOT attisdropped ORDER BY 1, 2`

type attribute struct {
	Table          int64
	Num            int
	Name           string
	Type           uint32
	Modifier       int32
	SQL            string // of the base type
	BuiltIn, Array bool
	Generated      bool // and omitted from the WAL
}

// foundTable is a table as the catalogs have it now.
type foundTable struct {
	listedTable
	state      *tableState
	attributes []attribute
	keyIndex   int64 // see the field Index of [replicatedTable]
}

func (f *listedTable) name() replica.Name { return replica.Name{Schema: f.Schema, Table: f.Table} }

// catalogSnapshot is the result of reading the catalogs.
type catalogSnapshot struct {
	tables []*foundTable
	seen   xidSnapshot
	// lsn follows the commits of all transactions in seen.
	lsn       pglogrepl.LSN
	server    string
	published bool // the publication exists
	rawText   bool
	bounds    map[uint32]replica.Bounds
	// unwanted has the tables that should leave the publication.
	unwanted []listedTable
}

func (c *databaseCatalog) readTables(ctx context.Context, tx pgx.Tx) (*catalogSnapshot, error) {
	now := &catalogSnapshot{rawText: c.rawText()}
	request := catalogRequest{publication: c.source.publication}
	var snapshot, lsn string
	err := tx.QueryRow(ctx, `SELECT pg_current_snapshot()::text, `+serverIdentity+`, EXISTS (SELECT FROM pg_publication WHERE pubname = $1),
		CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END::text`, c.source.publication).
		Scan(&snapshot, &now.server, &now.published, &lsn)
	if err != nil {
		return nil, err
	}
	var invalid [2]error
	now.seen, invalid[0] = parseXIDSnapshot(snapshot)
	now.lsn, invalid[1] = pglogrepl.ParseLSN(lsn)
	rows, _ := tx.Query(ctx, listQuery, c.source.publication) // CollectRows returns its error.
	listed, err := pgx.CollectRows(rows, pgx.RowToStructByPos[listedTable])
	if err = errors.Join(err, invalid[0], invalid[1]); err != nil {
		return nil, err
	}
	byOID := map[int64]*foundTable{}
	for _, l := range listed {
		if !c.tracker.Wants(l.name()) || l.Extension != "" && c.tracker.Omits(l.name(), "it belongs to the extension "+l.Extension) {
			now.unwanted = append(now.unwanted, l)
			continue
		}
		known := 0
		if t := c.tables[uint32(l.OID)]; t != nil {
			known = t.LastNum
		}
		byOID[l.OID] = &foundTable{listedTable: l}
		now.tables = append(now.tables, byOID[l.OID])
		request.oids, request.known = append(request.oids, l.OID), append(request.known, int32(known))
		request.names = append(request.names, "pg_class") // The tables are found by their OIDs.
	}
	c.wanted = request.oids
	if len(now.tables) == 0 {
		return now, nil
	}
	rows, _ = tx.Query(ctx, attributeQuery, request.oids)
	attributes, err := pgx.CollectRows(rows, pgx.RowToStructByPos[attribute])
	if err != nil {
		return nil, err
	}
	for _, a := range attributes {
		byOID[a.Table].attributes = append(byOID[a.Table].attributes, a)
	}
	if now.bounds, err = readBounds(ctx, tx, request.oids); err != nil {
		return nil, err
	}
	text, _, err := readCatalog(ctx, tx.Conn(), request)
	if err != nil {
		return nil, err
	}
	states, err := decodeStates(text)
	for i, state := range states {
		now.tables[i].state = state
	}
	return now, err
}

// defineAll defines the tables in the tracker as the catalogs have them.
func (c *databaseCatalog) defineAll(ctx context.Context) (*catalogSnapshot, error) {
	var now *catalogSnapshot
	err := pgx.BeginTxFunc(ctx, c.conn, pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) (err error) {
		now, err = c.readTables(ctx, tx)
		return err
	})
	if err != nil {
		return nil, err
	}
	s := c.source
	if !now.published && !(c.starting && s.publication == s.slot) {
		if c.starting {
			return nil, userFailure("publication %q does not exist: create it, or omit %s", s.publication, s.optionName("postgres.Publication", "publication"))
		}
		return nil, flow.CodePositionLost.Wrap(userFailure("publication %q was dropped, so changes are missing", s.publication),
			dbrow.Resnapshot.Prefix("run SELECT pg_drop_replication_slot('%s'), and ", s.slot))
	}
	if err := c.forgetReplaced(now); err != nil {
		return nil, err
	}
	for _, f := range now.tables {
		if err := c.define(ctx, f, now); err != nil {
			return nil, err
		}
	}
	return now, nil
}

// refresh defines the tables, and makes the publication follow.
func (c *databaseCatalog) refresh(ctx context.Context) error {
	now, err := c.defineAll(ctx)
	if err == nil {
		err = c.tracker.Verify()
	}
	if err != nil {
		return err
	}
	var unpublished []*foundTable
	for _, f := range now.tables {
		blocked := c.tables[f.state.OID] == nil
		if !blocked && !f.state.Published.Included {
			unpublished = append(unpublished, f)
		}
		if blocked && slices.ContainsFunc(f.state.Partitions, func(p partitionState) bool { return !p.Full && len(p.Identity) == 0 }) {
			now.unwanted = append(now.unwanted, f.listedTable)
		}
	}
	if err := c.publishTables(ctx, unpublished, now.published); err != nil {
		return err
	}
	return cmp.Or(c.unpublishTables(ctx, now.unwanted), c.tracker.Verify()) // A table may not be publishable.
}

// forgetReplaced forgets the tables that no longer have their names.
func (c *databaseCatalog) forgetReplaced(now *catalogSnapshot) error {
	oids := map[replica.Name]uint32{}
	for _, f := range now.tables {
		oids[f.name()] = f.state.OID
	}
	c.oids = oids
	for oid, t := range c.tables {
		if oids[t.Name] == oid {
			continue
		}
		t.captured = nil
		delete(c.tables, oid)
		if oids[t.Name] != 0 {
			if err := c.tracker.Replace(t.Name); err != nil {
				return err
			}
		}
	}
	c.tracker.Listed(func(n replica.Name) bool { return oids[n] != 0 })
	return nil
}

// problem returns the reason why a table cannot be captured, or nil.
func (c *databaseCatalog) problem(f *foundTable) error {
	s, state := c.source, *f.state
	state.Child = "" // Only its own rows are read.
	var key, unique []string
	var fields []dbrow.Field
	for _, a := range f.attributes {
		isKey := slices.Contains(f.Key, a.Num)
		switch {
		case isKey && a.Generated:
			return fmt.Errorf("its key has the generated column %q, which logical replication omits before PostgreSQL 18", a.Name)
		case isKey:
			key = append(key, a.Name)
		}
		if slices.Contains(f.UniqueKey, a.Num) {
			unique = append(unique, a.Name)
		}
		if !a.Generated && !c.tracker.Excludes(f.name(), a.Name) {
			fields = append(fields, dbrow.Field{Column: a.Name})
		}
	}
	switch {
	case !f.Readable:
		return fmt.Errorf("the user may not read it: grant SELECT on %s, and USAGE on its schema", state.Name)
	case f.Filtered:
		return errors.New("row-level security hides rows from the user, but not from the WAL: give the user BYPASSRLS")
	case state.Full && key != nil && !slices.ContainsFunc(state.Columns, func(c columnState) bool { return c.Virtual }):
		// Its partitions need to log only the key.
		state.Full = false
		state.Identity = key
	}
	adds := !state.Published.Included && s.publication == s.slot
	identity := state.checkIdentity(false)
	switch keyless := state.Kind == "p" && state.Key.Constraint == 0; {
	case keyless && unique != nil && (adds || identity != nil):
		identity = fmt.Errorf("it is partitioned, and has no primary key: run ALTER TABLE %s ADD PRIMARY KEY (%s)", state.Name, names(unique))
	case keyless && adds && identity != nil:
		identity = fmt.Errorf("it is partitioned, and has no primary key: add one; or, if you give each new partition REPLICA IDENTITY FULL too, "+
			"run %s; %s", setFullIdentity(state.insufficientIdentities(true)), c.byHand(&state))
	case state.Kind == "r" && !state.Full && len(state.Identity) == 0 && unique != nil:
		identity = fmt.Errorf("it has no replica identity, so the WAL does not identify updated or deleted rows: "+
			"run ALTER TABLE %s REPLICA IDENTITY USING INDEX %s", state.Name, f.UniqueName)
	}
	switch err := cmp.Or(state.checkStorage(), identity); {
	case err != nil:
		return err
	case adds && !f.Owned && !c.standby:
		return fmt.Errorf("the user does not own it, and so cannot publish it: have its owner run %s", c.byHand(&state))
	case adds:
		return state.checkPublishable(c.byHand(&state))
	}
	one := *s
	one.tables = []*sourceTable{{Table: dbrow.Table{Fields: fields}}}
	return one.checkPublication([]*tableState{&state})
}

// define passes the definition of a table to the tracker, and schedules the snapshot that its changes need.
func (c *databaseCatalog) define(ctx context.Context, f *foundTable, now *catalogSnapshot) (err error) {
	oid := f.state.OID
	if t := c.tables[oid]; f.Key == nil && f.state.Full && (t == nil || t.Index != nil) {
		f.Key = f.UniqueKey
		f.keyIndex = f.Unique
	}
	if problem := c.problem(f); problem != nil {
		return c.block(f, problem)
	}
	t := c.tables[oid]
	if t == nil {
		t = newReplicatedTable(f, now)
		c.tables[oid] = t
	}
	e := t.evolve(f, now)
	if t.captured, err = c.tracker.Define(t.definition); t.captured == nil {
		delete(c.tables, oid)
		return err
	}
	if err := c.probe(ctx, t.Baseline, f.state, e.altered); err != nil {
		return err
	}
	waiting := len(t.Removed)
	err = t.resynchronise(f.state, now, e, quoted(pgx.Identifier{c.source.publication}))
	c.removed = c.removed || len(t.Removed) > waiting
	return err
}

func (c *databaseCatalog) block(f *foundTable, problem error) error {
	if t := c.tables[f.state.OID]; t != nil {
		t.captured = nil
		delete(c.tables, f.state.OID)
	}
	_, err := c.tracker.Define(&replica.Definition{Name: f.name(), Problem: problem})
	return err
}
