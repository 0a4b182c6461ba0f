package postgres

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
)

// TRUNCATE and table rewrites are not MVCC-safe: to a snapshot that was taken before them, the table appears empty. The
// enumerator therefore holds ACCESS SHARE locks until the snapshot has been read. It can take them only after the
// snapshot, because a new slot waits for all open transactions, which may in turn be waiting for such a lock. So it
// verifies that the locked relations still have the files that the snapshot sees.

// errStaleSnapshot reports that the snapshot cannot be read, although a new one probably can.
var errStaleSnapshot = errors.New("the snapshot is unusable")

// lockStatement returns a statement that locks a relation with its partitions and children, or the tables of a view.
// Unlike LOCK TABLE, it works for every kind of relation, and with privileges on columns.
func lockStatement(relation string) string { return "SELECT FROM " + relation + " LIMIT 0; " }

// lockStatements returns the statements that lock all tables of the source.
func (s *source) lockStatements() string {
	var b strings.Builder
	for _, t := range s.tables {
		b.WriteString(lockStatement(quoted(t.name)))
	}
	return b.String()
}

// rewrittenQuery selects a locked relation that has another file than the snapshot sees, or NULL. pg_class is read as of the
// snapshot, whereas pg_relation_filenode reports the present.
const rewrittenQuery = `SELECT min(l.relation::regclass::text) FROM pg_locks l LEFT JOIN pg_class c ON c.oid = l.relation
	WHERE l.pid = pg_backend_pid() AND l.locktype = 'relation' AND l.relation >= 16384
		AND (c.oid IS NULL OR c.relkind IN ('r', 'm') AND c.relfilenode <> pg_relation_filenode(c.oid))`

// lockTables locks the tables in the snapshot's transaction.
func (s *source) lockTables(ctx context.Context, conn *pgx.Conn) error {
	if _, err := conn.Exec(ctx, s.lockStatements()); hasCode(err, "42P01", "40P01") {
		return fmt.Errorf("%w: %w", errStaleSnapshot, err)
	} else if err != nil {
		return err
	}
	var changed *string
	err := conn.QueryRow(ctx, rewrittenQuery).Scan(&changed)
	if err == nil && changed != nil {
		err = fmt.Errorf("%w: %s was created, truncated or rewritten before it could be locked", errStaleSnapshot, *changed)
	}
	return err
}

// member is a table, or one of its partitions or inheritance children.
type member struct {
	Name string
	Kind string // relkind
	File int64
	Size int64
	// Unchanged indicates that the relation still has its name, and is still part of the table.
	Unchanged bool
	// Readable indicates that a query of the relation itself returns the same rows as a query of the table.
	Readable bool
	Rows     int64 // an estimate
}

// members returns the relations of a locked table as of the snapshot, the table itself first.
func (t *sourceTable) members(ctx context.Context, conn *pgx.Conn) ([]member, error) {
	rows, _ := conn.Query(ctx, `WITH RECURSIVE tree(oid) AS (SELECT to_regclass($1)::oid UNION
			SELECT inhrelid FROM pg_inherits i JOIN tree ON inhparent = tree.oid WHERE (to_jsonb(i)->>'inhdetachpending')::bool IS NOT TRUE)
		SELECT name, c.relkind::text, c.relfilenode::int8, coalesce(pg_relation_size(c.oid), 0),
			coalesce(to_regclass(name) = c.oid, false) AND c.oid IN (SELECT relation FROM pg_locks WHERE pid = pg_backend_pid() AND relation > 0),
			coalesce(has_table_privilege(c.oid, 'SELECT') AND NOT row_security_active(c.oid), false), `+estimatedRows+`
		FROM tree JOIN pg_class c USING (oid) JOIN pg_namespace n ON n.oid = c.relnamespace, format('%I.%I', n.nspname, c.relname) AS name
		WHERE c.relpersistence <> 't' ORDER BY c.oid <> to_regclass($1), name`, quoted(t.name))
	members, err := pgx.CollectRows(rows, pgx.RowToStructByPos[member])
	for _, m := range members {
		if !m.Unchanged {
			return nil, fmt.Errorf("%w: %s was renamed, detached or dropped before it could be locked", errStaleSnapshot, m.Name)
		}
	}
	if err == nil && len(members) == 0 {
		err = fmt.Errorf("%w: %s was renamed before it could be read", errStaleSnapshot, quoted(t.name))
	}
	return members, err
}

const (
	// A piece has at least pieceBytes. A relation has at most mostPieces, unless they would then exceed largePiece.
	pieceBytes = 8 << 20
	largePiece = 256 << 20
	mostPieces = 64
	pageBytes  = 8 << 10
	// lastPage is greater than the number of any page.
	lastPage = math.MaxUint32
)

// divide divides the relations of a table into ranges of pages. If privileges or policies require it, the only piece is
// a query of the whole table.
func divide(members []member) (pieces []piece) {
	for _, m := range members {
		switch {
		case !m.Readable && len(members) > 1:
			return []piece{{Of: members[0].Name}}
		case m.Kind == "p":
		case m.Kind != "r" && m.Kind != "m":
			pieces = append(pieces, piece{Of: m.Name, Only: true})
		default:
			p := piece{Of: m.Name, Only: true, File: m.File}
			pieces = append(pieces, p.split(m.Size/pageBytes, min(max(m.Size/mostPieces, pieceBytes), largePiece)/pageBytes)...)
		}
	}
	return pieces
}

// split divides a relation into ranges of step pages. The last range is open, because the server's pages may be smaller, and
// other access methods number rows differently.
func (p piece) split(pages, step int64) (pieces []piece) {
	for p.To = step; p.To < pages; p.From, p.To = p.To, p.To+step {
		pieces = append(pieces, p)
	}
	p.To = lastPage
	return append(pieces, p)
}

// pages returns the condition for the rows of the piece, or "".
func (p *piece) pages() string {
	if p.To == 0 {
		return ""
	}
	return fmt.Sprintf("ctid >= '(%d,0)' AND ctid < '(%d,0)'", p.From, p.To)
}

// maxReaderLocks is the number of relations up to which each reader locks all of them when it imports the snapshot.
// More could fill the server's lock table.
const maxReaderLocks = 256

// readerLockTimeout bounds a reader's wait for a lock. A reader can queue only behind DDL that is waiting for the
// enumerator's locks. The server cannot detect that deadlock, and the application's queries queue behind the DDL too.
const readerLockTimeout = "SET LOCAL lock_timeout = '5s'; "

// relation returns the FROM item of the piece.
func (p *piece) relation() string {
	if p.Only {
		return "ONLY " + p.Of
	}
	return p.Of
}

// lock locks the relation of a piece, after the statements in first, and verifies that it has the snapshot's file.
func (c *copying) lock(ctx context.Context, first string) error {
	name := literal(c.at.Of)
	got, err := c.do(ctx, first+lockStatement(c.at.relation())+"SELECT pg_relation_filenode(to_regclass("+name+"))")
	cause := ""
	switch {
	case hasCode(err, "55P03"):
		cause = "another session is waiting to alter or truncate it"
	case hasCode(err, "42P01"), err == nil && c.at.File != 0 && !slices.Equal(got, []string{strconv.FormatInt(c.at.File, 10)}):
		cause = "it was renamed, truncated or rewritten"
	case err != nil:
		return c.failure("locking "+c.at.Of, err)
	default:
		return nil
	}
	return connector.Lost(&flow.Failure{Domain: flow.DomainExternal, Retryable: true,
		Cause: fmt.Errorf("the snapshot of %s was abandoned because %s: run the job again", c.at.Of, cause)})
}
