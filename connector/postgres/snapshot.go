package postgres

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// piece is some pages of a table, as a snapshot has them.
type piece struct {
	Table    int    `msgpack:"table"` // of the source
	Of       string `msgpack:"of"`    // the table itself, or a partition, as SQL has it
	From, To int64  // pages; To is 0 for what has none
	Snapshot string `msgpack:"snapshot"`
	Time     flow.Time
	// Read is how many rows of it were read.
	Read int64 `msgpack:"read"`
}

// snapshot is the job's side of reading tables as they were at one time. Its connection holds the snapshot, which goes with it: so a
// job that fails begins again, and no epoch begins before all is read (operator.Discovery.Whole).
type snapshot struct {
	*source
	holder *feed
	begun  bool
	left   map[string]bool
	slept  string // the slot that holds the log meanwhile; it is the connection's, and goes with it too
	after  place
}

func (s *source) snapshot() *snapshot { return &snapshot{source: s, left: map[string]bool{}} }

func (e *snapshot) Discover(ctx context.Context) (operator.Discovery, error) {
	d := operator.Discovery{Whole: true}
	if !e.begun {
		pieces, err := e.begin(ctx)
		if err != nil {
			return d, e.failure("taking a snapshot", err)
		}
		e.begun = true
		for i, p := range pieces {
			id := fmt.Sprintf("%s %d", p.Of, i)
			e.left[id] = true
			d.Splits = append(d.Splits, connector.Split[piece]{ID: id, At: p}.Encode())
		}
	}
	if len(e.left) > 0 {
		return d, nil
	}
	if err := e.end(ctx); err != nil {
		return d, e.failure("retaining the WAL after the snapshot", err)
	}
	return operator.Discovery{Done: true}, nil
}

func (e *snapshot) Finished(ids []string) {
	for _, id := range ids {
		delete(e.left, id)
	}
}

// Snapshot and Restore have nothing to carry: see above.
func (*snapshot) Snapshot() ([]byte, error) { return []byte{}, nil }
func (*snapshot) Restore([]byte) error      { return nil }

func (e *snapshot) Close() error {
	if e.holder == nil {
		return nil
	}
	err := e.holder.close()
	e.holder = nil
	return err
}

// Version is what was read, and where the log goes on behind it.
func (e *snapshot) Version() table.Version {
	return table.Version{ID: e.after.System, After: table.Position{"": pglogrepl.LSN(e.after.LSN).String()}}
}

// begin looks whether all is there that the source needs, and takes the snapshot.
func (e *snapshot) begin(ctx context.Context) ([]piece, error) {
	conn, err := e.connect(ctx, "source")
	if err != nil {
		return nil, err
	}
	defer hangUp(conn)
	if e.source, err = e.resolve(ctx, conn); err != nil {
		return nil, err
	}
	for _, t := range e.tables {
		if err := t.try(ctx, conn, !e.bounded); err != nil {
			return nil, err
		}
	}
	name := ""
	if e.bounded {
		name, err = e.export(ctx)
	} else {
		name, err = e.holdLog(ctx, conn)
	}
	if err != nil {
		return nil, err
	}
	now := flow.TimeOf(time.Now())
	var pieces []piece
	for i, t := range e.tables {
		of, err := t.pieces(ctx, conn)
		if err != nil {
			return nil, err
		}
		for _, p := range of {
			p.Table, p.Snapshot, p.Time = i, name, now
			pieces = append(pieces, p)
		}
	}
	return pieces, nil
}

// export takes a snapshot and holds it, by a transaction that stays open.
func (e *snapshot) export(ctx context.Context) (string, error) {
	var err error
	if e.holder, err = e.dial(ctx, ""); err != nil {
		return "", err
	}
	got, err := e.holder.do(ctx, "SET idle_in_transaction_session_timeout = 0; BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT pg_export_snapshot()")
	if err != nil || len(got) == 0 {
		return "", fmt.Errorf("exporting it: %w", err)
	}
	return got[0], nil
}

// holdLog takes the snapshot at which a replication slot begins. That is the connection's own until all is read: a
// job that fails before leaves nothing behind that would fill the server's disk.
func (e *snapshot) holdLog(ctx context.Context, conn *pgx.Conn) (string, error) {
	var version int
	var level string
	if err := conn.QueryRow(ctx, "SELECT current_setting('server_version_num')::int, current_setting('wal_level')").Scan(&version, &level); err != nil {
		return "", err
	}
	if err := checkServer(version, level); err != nil {
		return "", err
	}
	found, err := e.lookSlot(ctx, conn)
	if err == nil {
		err = e.dropSlot(ctx, conn, found)
	}
	if err == nil {
		err = e.publish(ctx, conn)
	}
	if err != nil {
		return "", err
	}
	if e.holder, err = e.dial(ctx, "database"); err != nil {
		return "", err
	}
	if _, err := e.holder.do(ctx, "SET idle_in_transaction_session_timeout = 0"); err != nil {
		return "", err
	}
	e.slept = fmt.Sprintf("%s_%08x", e.slot, rand.Uint32())
	got, err := e.holder.do(ctx, "CREATE_REPLICATION_SLOT "+e.slept+" TEMPORARY LOGICAL pgoutput EXPORT_SNAPSHOT")
	if err != nil {
		return "", fmt.Errorf("creating a replication slot: %w", err)
	}
	if len(got) < 3 {
		return "", fmt.Errorf("the server responded with %q to the request for a replication slot", got)
	}
	at, err := pglogrepl.ParseLSN(got[1])
	e.after = place{LSN: uint64(at), System: found.System}
	return got[2], err
}

// end makes a slot that stays, at the place where the snapshot was taken.
func (e *snapshot) end(ctx context.Context) error {
	if e.bounded {
		return nil
	}
	_, err := e.holder.do(ctx, fmt.Sprintf("SELECT pg_copy_logical_replication_slot('%s', '%s', false)", e.slept, e.slot))
	return err
}

const (
	// pieceBytes is how much of a table is read as one at least, and mostPieces how many of them a table has, if it is not so large that they
	// would be larger than largePiece.
	pieceBytes = 8 << 20
	largePiece = 256 << 20
	mostPieces = 64
	pageBytes  = 8 << 10
	// lastPage is behind all pages that a table may have.
	lastPage = math.MaxUint32
)

// pieces divides a table into ranges of pages. Of a partitioned one each partition has its own.
func (t *sourceTable) pieces(ctx context.Context, conn *pgx.Conn) ([]piece, error) {
	rows, err := conn.Query(ctx, `SELECT quote_ident(n.nspname) || '.' || quote_ident(c.relname), c.relkind IN ('r', 'm'), pg_relation_size(c.oid)
		FROM (SELECT relid FROM pg_partition_tree(to_regclass($1)) WHERE isleaf UNION SELECT to_regclass($1) WHERE NOT EXISTS (SELECT FROM pg_partitioned_table WHERE partrelid = to_regclass($1))) AS part
		JOIN pg_class c ON c.oid = part.relid JOIN pg_namespace n ON n.oid = c.relnamespace ORDER BY 1`, quoted(t.name))
	if err != nil {
		return nil, err
	}
	var pieces []piece
	var name string
	var paged bool
	var size int64
	_, err = pgx.ForEachRow(rows, []any{&name, &paged, &size}, func() error {
		if !paged {
			pieces = append(pieces, piece{Of: name})
			return nil
		}
		step := min(max(size/mostPieces, pieceBytes), largePiece) / pageBytes
		from := int64(0)
		for ; (from+step)*pageBytes < size; from += step {
			pieces = append(pieces, piece{Of: name, From: from, To: from + step})
		}
		// Servers may have smaller pages, and extensions tables whose rows are not numbered by pages of their files.
		pieces = append(pieces, piece{Of: name, From: from, To: lastPage})
		return nil
	})
	return pieces, err
}

// snapshotSource is the first phase of a source of changes.
type snapshotSource[T any] struct{ *source }

func (s snapshotSource[T]) Info() operator.SourceInfo {
	info := s.info()
	info.Unbounded, info.Assign = false, operator.AssignOnDemand
	return info
}

func (s snapshotSource[T]) Enumerator() (operator.Enumerator, error) { return s.snapshot(), s.err }

func (s snapshotSource[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[flow.Change[T]], error) {
	shared := &shared{}
	context.AfterFunc(ctx.Context, shared.close)
	return connector.Source[flow.Change[T], piece]{Kind: "postgres", Err: s.err, Open: func(ctx context.Context, from connector.Split[piece]) (connector.Stream[flow.Change[T], piece], error) {
		c, err := s.copy(ctx, from.At, shared)
		return &snapshotStream[T]{c}, err
	}}.Reader(ctx)
}

type snapshotStream[T any] struct{ *copying }

func (s *snapshotStream[T]) Next(ctx context.Context, page *connector.Page[flow.Change[T], piece]) (err error) {
	page.Done, err = s.read(ctx, &dbrow.Changes[T, piece]{Page: page})
	page.Next, page.Bytes = s.at, s.size
	return err
}

// readTable is a source of the rows of a table.
type readTable[T any] struct{ *source }

func (s readTable[T]) Info() operator.SourceInfo                { return s.info() }
func (s readTable[T]) Enumerator() (operator.Enumerator, error) { return s.snapshot(), s.err }

func (s readTable[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[T], error) {
	shared := &shared{}
	context.AfterFunc(ctx.Context, shared.close)
	return connector.Source[T, piece]{Kind: "postgres", Err: s.err, Open: func(ctx context.Context, from connector.Split[piece]) (connector.Stream[T, piece], error) {
		c, err := s.copy(ctx, from.At, shared)
		return &tableStream[T]{c}, err
	}}.Reader(ctx)
}

type tableStream[T any] struct{ *copying }

func (s *tableStream[T]) Next(ctx context.Context, page *connector.Page[T, piece]) (err error) {
	page.Done, err = s.read(ctx, &dbrow.Rows[T, piece]{Page: page})
	page.Next, page.Bytes = s.at, s.size
	return err
}
