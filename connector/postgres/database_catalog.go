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

	"github.com/weirflow/weir/connector/internal/replica"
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

func (s *source) newDatabaseCatalog(at place, t *replica.Tracker, stored []*replicatedTable) *databaseCatalog {
	w := s.newWatcher(at, t.Log())
	w.modified = true
	w.database = &databaseCatalog{watcher: w, tracker: t, tables: map[uint32]*replicatedTable{}}
	for _, table := range stored {
		w.database.removed = w.database.removed || table.Removed != nil
		w.database.tables[table.Baseline.OID] = table
		w.database.wanted = append(w.database.wanted, int64(table.Baseline.OID))
	}
	return w.database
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

// userTables is the condition for the tables that a replication can select.
const userTables = "c.oid >= 16384 AND relkind IN ('r', 'p') AND NOT relispartition AND relpersistence <> 't' AND nspname <> 'information_schema'"

// foundTable is a table as the catalogs have it now.
type foundTable struct {
	*tableDefinition
	state    *tableState
	keyIndex int64 // see the field Index of [replicatedTable]
}

func (t *tableDefinition) name() replica.Name { return replica.Name{Schema: t.Schema, Table: t.Name} }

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
	listed    map[uint32]string // see [watcher.readListed]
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
	var failed [3]error
	now.seen, failed[0] = parseXIDSnapshot(snapshot)
	now.lsn, failed[1] = pglogrepl.ParseLSN(lsn)
	now.listed, failed[2] = c.readListed(ctx)
	wanted, err := readDefinitions(ctx, c.conn, userTables)
	if err = cmp.Or(cmp.Or(failed[:]...), err); err != nil {
		return nil, err
	}
	wanted = slices.DeleteFunc(wanted, func(t *tableDefinition) bool {
		return !c.tracker.Wants(t.name()) || t.Extension != "" && c.tracker.Omits(t.name(), "it belongs to the extension "+t.Extension)
	})
	for _, l := range wanted {
		known := 0
		if t := c.tables[uint32(l.OID)]; t != nil {
			known = t.LastNum
		}
		request.oids, request.known = append(request.oids, l.OID), append(request.known, int32(known))
		request.names = append(request.names, "pg_class") // The tables are found by their OIDs.
	}
	c.wanted = request.oids
	if len(wanted) == 0 {
		return now, nil
	}
	if err := readColumns(ctx, c.conn, wanted, false); err != nil {
		return nil, err
	}
	if now.bounds, err = readBounds(ctx, tx, request.oids); err != nil {
		return nil, err
	}
	states, _, err := readStates(ctx, c.conn, request)
	for i, state := range states {
		now.tables = append(now.tables, &foundTable{tableDefinition: wanted[i], state: state})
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
	if !now.published && !(c.starting && s.ownsPublication()) {
		if c.starting {
			return nil, userFailure("publication %q does not exist: create it, or omit %s", s.publication, s.optionName("postgres.Publication", "publication"))
		}
		return nil, s.publicationLost()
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
	if name := c.source.publication; !now.published {
		byHand := createStatement(c.conn, name, "FOR ALL TABLES") + ", or the same FOR TABLE with a list"
		if err := runPublicationDDL(ctx, c.conn, createStatement(c.conn, name, ""), byHand); err != nil {
			return err
		}
		c.checkAgain()
	}
	for _, f := range now.tables {
		blocked := c.tables[f.state.OID] == nil
		if f.state.staysPublished(blocked) {
			delete(now.listed, f.state.OID)
		}
		if !blocked && !f.state.Published.Included {
			if err := c.publishOrBlock(ctx, f); err != nil {
				return err
			}
		}
	}
	if c.starting {
		return c.tracker.Verify() // A table may not be publishable.
	}
	return c.unpublish(ctx, now.listed)
}

func (c *databaseCatalog) publishOrBlock(ctx context.Context, f *foundTable) error {
	settings := briefLockWait
	if c.starting {
		settings = ""
	}
	switch err := c.source.publish(ctx, c.conn, settings, f.state); {
	case err == nil, hasCode(err, "55P03", "42P01", "42710", "40P01"):
		c.checkAgain()
		return nil
	case isRetryable(err):
		return err
	default:
		return c.block(f, err)
	}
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
	var key, unique, fields []string
	for _, a := range f.columns {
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
			fields = append(fields, a.Name)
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
	adds := !state.Published.Included && s.ownsPublication()
	byHand := s.addStatement(&state)
	if state.Publication == "" {
		byHand = createStatement(c.conn, s.publication, "FOR "+tableList(&state))
	}
	identity := state.checkIdentity(false)
	switch keyless := state.Kind == "p" && state.Key.Constraint == 0; {
	case keyless && unique != nil && (adds || identity != nil):
		identity = fmt.Errorf("it is partitioned, and has no primary key: run ALTER TABLE %s ADD PRIMARY KEY (%s)", state.Name, names(unique))
	case keyless && adds && identity != nil:
		identity = fmt.Errorf("it is partitioned, and has no primary key: add one; or, if you give each new partition REPLICA IDENTITY FULL too, "+
			"run %s; %s", setFullIdentity(state.insufficientIdentities(true)), byHand)
	case state.Kind == "r" && !state.Full && len(state.Identity) == 0 && unique != nil:
		identity = fmt.Errorf("it has no replica identity, so the WAL does not identify updated or deleted rows: "+
			"run ALTER TABLE %s REPLICA IDENTITY USING INDEX %s", state.Name, f.UniqueName)
	}
	switch err := cmp.Or(state.checkStorage(), identity); {
	case err != nil:
		return err
	case adds && !f.Owned && !c.standby:
		return fmt.Errorf("the user does not own it, and so cannot publish it: have its owner run %s", byHand)
	case adds:
		return state.checkPublishable(byHand)
	}
	return s.checkPublication(&state, fields)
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
	err = t.resynchronise(f.state, now, e, *c.policy)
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
