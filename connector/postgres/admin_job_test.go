//go:build integration

package postgres_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/table"
)

// Tables t for the tests of administrative operations. The jobs do not read the column x.
const (
	plainTable = `CREATE TABLE t (id int PRIMARY KEY, v int, x int); ALTER TABLE t REPLICA IDENTITY FULL;
		INSERT INTO t VALUES (1, 10, 1), (2, 20, 2), (101, 30, 3);`
	// The partition t3 is empty.
	partitions = `CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (0) TO (100); CREATE TABLE t2 PARTITION OF t FOR VALUES FROM (100) TO (200);
		CREATE TABLE t3 PARTITION OF t FOR VALUES FROM (200) TO (300); ALTER TABLE t REPLICA IDENTITY FULL;
		INSERT INTO t VALUES (1, 10, 1), (2, 20, 2), (101, 30, 3), (0, 0, 0);`
	fullPartitions = `ALTER TABLE t1 REPLICA IDENTITY FULL; ALTER TABLE t2 REPLICA IDENTITY FULL; ALTER TABLE t3 REPLICA IDENTITY FULL;`
	keyedRoot      = `CREATE TABLE t (id int PRIMARY KEY, v int, x int) PARTITION BY RANGE (id);`
	keylessRoot    = `CREATE TABLE t (id int, v int, x int) PARTITION BY RANGE (id);`
	partitioned    = keyedRoot + partitions + fullPartitions
)

type pair struct {
	ID int64
	V  *string
}

// journalEntry is a row of the table journal, to which a job appends each change with the sign +1 or -1.
type journalEntry struct {
	ID   int64
	V    *string
	Sign int64
}

// schema is a schema of a test's own. Its name is also that of the slot and the publication, and replaces $name in SQL.
type schema struct {
	t         *testing.T
	name, url string
	conn      *pgx.Conn
}

func newSchema(t *testing.T, setup string) *schema {
	t.Helper()
	s := &schema{t: t, name: fmt.Sprintf("admin_%08x", rand.Uint32())}
	s.url = servers(t)["direct"].url + "?search_path=" + s.name
	s.conn = dial(t, s.url)
	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		dropSlot(t, s.conn, s.name)
		if _, err := s.conn.Exec(ctx, "DROP PUBLICATION IF EXISTS "+s.name+"; DROP SCHEMA "+s.name+" CASCADE"); err != nil {
			t.Error(err)
		}
		_ = s.conn.Close(ctx)
	})
	s.do("CREATE SCHEMA $name; CREATE TABLE journal (id bigint, v text, sign bigint); ALTER TABLE journal REPLICA IDENTITY FULL;" + setup)
	return s
}

func (s *schema) do(statements ...string) {
	s.t.Helper()
	for _, sql := range statements {
		do(s.t, s.conn, strings.ReplaceAll(sql, "$name", s.name))
	}
}

func (s *schema) count(from string) (n int) {
	s.t.Helper()
	must(s.t, s.conn.QueryRow(s.t.Context(), "SELECT count(*) FROM "+strings.ReplaceAll(from, "$name", s.name)).Scan(&n))
	return n
}

// session opens another connection.
func (s *schema) session() *pgx.Conn {
	conn := dial(s.t, s.url)
	s.t.Cleanup(func() { _ = conn.Close(context.WithoutCancel(s.t.Context())) })
	return conn
}

func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(90 * time.Second); !condition(); <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

type syncBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// journalJob appends the changes of t to the table journal. Unlike a keyed copy, the journal shows a retraction that
// does not match an earlier row, which would corrupt an aggregate or a join.
type journalJob struct {
	*schema
	state string
	// want selects the rows that the journal must add up to.
	want string
	// options and columns are those of the SQL table. The job uses the Go API if there are no columns.
	options map[string]string
	columns []string
	// releasedAt makes the job start at this LSN without a snapshot, with a position as the first release has stored it.
	releasedAt string
	// from is the URL of the source, if it is not that of the journal. sourceOptions apply to the Go API.
	from          string
	sourceOptions []postgres.SourceOption
	// custom, if set, is the source.
	custom operator.Source[sdk.Change[pair]]

	log   *syncBuffer
	stop  chan struct{}
	ended chan struct{}
	err   error
}

// job returns a job with checkpoints that uses the Go API.
func (s *schema) job() *journalJob {
	return &journalJob{schema: s, state: s.t.TempDir(), want: "SELECT id, v::text FROM t", options: map[string]string{}}
}

// sqlJob returns a job that reads the key and one more column through the driver for SQL.
func (s *schema) sqlJob(column string) *journalJob {
	j := s.job()
	j.columns = []string{"id", column}
	return j
}

func (j *journalJob) source() operator.Source[sdk.Change[pair]] {
	if j.custom != nil {
		return j.custom
	}
	if j.releasedAt != "" {
		return postgres.ReleasedPosition[pair](j.url, "t", j.name, j.releasedAt)
	}
	if j.columns == nil {
		return postgres.Changes[pair](cmp.Or(j.from, j.url), "t", append(j.sourceOptions, postgres.Slot(j.name))...)
	}
	j.options["url"], j.options["slot"] = cmp.Or(j.from, j.url), j.name
	declared := table.Schema{Columns: []table.Column{{Name: "id", Type: table.Int64.Of()}}}
	for _, name := range j.columns[1:] {
		declared.Columns = append(declared.Columns, table.Column{Name: name, Type: table.Text.Of(), Optional: true})
	}
	definition := connector.Define("t", declared, j.options)
	opened, err := postgres.ChangeDriver().Open(j.t.Context(), definition)
	must(j.t, errors.Join(err, definition.Unknown()))
	type changes = operator.Records[sdk.Change[pair]]
	return connector.Convert(opened.Scan(j.columns), func(*operator.ReaderContext) func(*operator.Records[table.Chunk], *changes) error {
		return func(read *operator.Records[table.Chunk], into *changes) error {
			for _, c := range read.Values {
				values := &c.Columns[len(c.Columns)-1]
				for i := range c.Rows {
					change := sdk.Change[pair]{Kind: sdk.Inserted, Row: pair{ID: c.Columns[0].Integers[i]}}
					if !values.Null(i) {
						change.Row.V = &values.Texts[i]
					}
					if c.Gone != nil && c.Gone[i] {
						change.Kind = sdk.Deleted
					}
					into.Values = append(into.Values, change)
				}
			}
			return nil
		}
	})
}

func (j *journalJob) start() *journalJob { return j.startWith(false) }

// startFresh follows the advice to restart with --fresh.
func (j *journalJob) startFresh() *journalJob {
	j.do("DELETE FROM journal")
	return j.startWith(true)
}

func (j *journalJob) startWith(fresh bool) *journalJob {
	p := sdk.New("journal " + j.name)
	entries := sdk.Map(sdk.Read(p, j.source()), func(c sdk.Change[pair]) journalEntry {
		if c.Kind.There() {
			return journalEntry{c.Row.ID, c.Row.V, 1}
		}
		return journalEntry{c.Row.ID, c.Row.V, -1}
	})
	sdk.Write(entries, postgres.Sink[journalEntry](j.url, "journal"))
	return j.run(p, fresh)
}

func (j *journalJob) run(p *sdk.Pipeline, fresh bool) *journalJob {
	ended := make(chan struct{})
	j.log, j.stop, j.ended = &syncBuffer{}, make(chan struct{}), ended
	options := run.Options{Parallelism: 1, Epoch: 30 * time.Millisecond, Stop: j.stop, Log: slog.New(slog.NewTextHandler(j.log, nil))}
	if j.state != "" {
		options.Durable = run.Durable{State: j.state, Fresh: fresh, Backend: run.BackendMemory}
	}
	go func() {
		defer close(ended)
		j.err = run.Run(j.t.Context(), p, options)
	}()
	j.t.Cleanup(func() { <-ended })
	return j
}

func (j *journalJob) hasEnded() bool {
	select {
	case <-j.ended:
		return true
	default:
		return false
	}
}

// follows waits until the journal adds up to the rows of the table.
func (j *journalJob) follows() *journalJob {
	j.t.Helper()
	if j.count("("+j.want+") AS rows") == 0 {
		j.t.Fatal("the table is empty, so the comparison would prove nothing")
	}
	await(j.t, "the journal to match the table", func() bool {
		if j.hasEnded() {
			j.t.Fatalf("the job has ended: %v", j.err)
		}
		return j.count("(SELECT FROM (SELECT id, v, sign FROM journal UNION ALL SELECT *, -1 FROM ("+j.want+") AS rows) AS entries "+
			"GROUP BY id, v HAVING sum(sign) <> 0) AS differences") == 0
	})
	return j
}

func (j *journalJob) suspend() {
	j.t.Helper()
	close(j.stop)
	await(j.t, "the job to stop", j.hasEnded)
	if !errors.Is(j.err, run.ErrStopped) {
		j.t.Fatalf("the job has ended with %v", j.err)
	}
	await(j.t, "the slot to become inactive", func() bool { return j.count(ownSlots+" AND slot_name = '$name' AND active") == 0 })
}

// fails waits for the job to fail with all of the texts, and returns the message.
func (j *journalJob) fails(texts ...string) string {
	j.t.Helper()
	await(j.t, "the job to fail", j.hasEnded)
	for _, text := range texts {
		if j.err == nil || !strings.Contains(j.err.Error(), text) {
			j.t.Fatalf("the job has ended with %v\nwhich does not say %q", j.err, text)
		}
	}
	if j.columns != nil && strings.Contains(j.err.Error(), "postgres.") {
		j.t.Errorf("the remedy does not exist in SQL: %v", j.err)
	}
	return j.err.Error()
}

func (j *journalJob) logs(text string) {
	j.t.Helper()
	await(j.t, fmt.Sprintf("%q in the log", text), func() bool {
		ended := j.hasEnded()
		found := strings.Contains(j.log.String(), text)
		if ended && !found {
			j.t.Fatalf("the job has ended with %v, and has not logged %q", j.err, text)
		}
		return found
	})
}

// applyRemedy runs the statements that follow "run " in a message.
func (s *schema) applyRemedy(message string) {
	s.t.Helper()
	_, statements, ok := strings.Cut(message, " run ")
	if !ok {
		s.t.Fatalf("the message has no statement: %s", message)
	}
	for _, end := range []string{", and ", ", or ", "\n"} {
		statements, _, _ = strings.Cut(statements, end)
	}
	s.do(statements)
}
