//go:build integration

package mysql

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/discovery"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantError checks that an error is permanent and contains all of the texts.
func wantError(t *testing.T, err error, texts ...string) {
	t.Helper()
	if err == nil || flow.FailureOf(err).Retryable {
		t.Fatalf("got %v, want a permanent error with %q", err, texts)
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Fatalf("the error does not contain %q: %v", text, err)
		}
	}
}

// owner administers a database of its own.
type owner struct {
	*session
	t       *testing.T
	url     string
	mariadb bool
}

// eachOwner runs a test on each server.
func eachOwner(t *testing.T, test func(t *testing.T, newOwner func(*testing.T) *owner)) {
	urls := strings.Fields(os.Getenv("WEIR_MYSQL"))
	if len(urls) == 0 {
		t.Skip("WEIR_MYSQL is not set; start servers with scripts/mysql/server and set it to their URLs")
	}
	for _, url := range urls {
		server := (&owner{t: t, url: url}).reconnect()
		t.Cleanup(func() {
			check(t, server.do(context.WithoutCancel(t.Context()), "DROP DATABASE IF EXISTS weir_owned"))
		})
		t.Run(map[bool]string{true: "mariadb", false: "mysql"}[server.mariadb], func(t *testing.T) {
			t.Parallel()
			test(t, func(t *testing.T) *owner {
				check(t, server.do(t.Context(), "DROP DATABASE IF EXISTS weir_owned", "CREATE DATABASE weir_owned CHARACTER SET utf8mb4"))
				return (&owner{t: t, url: url[:strings.LastIndex(url, "/")] + "/weir_owned"}).reconnect()
			})
		})
	}
}

// reconnect opens another session.
func (o *owner) reconnect() *owner {
	c, err := newSource(o.url, true).connect(o.t.Context())
	check(o.t, err)
	o.t.Cleanup(func() { check(o.t, c.Close()) })
	return &owner{c, o.t, o.url, strings.Contains(c.GetServerVersion(), "MariaDB")}
}

// run executes statements that are separated by "; ".
func (o *owner) run(script string) {
	o.t.Helper()
	for sql := range strings.SplitSeq(script, "; ") {
		if err := o.do(o.t.Context(), sql); err != nil {
			o.t.Fatalf("%s: %v", sql, err)
		}
	}
}

// await waits until a query returns 1.
func (o *owner) await(query string) {
	o.t.Helper()
	eventually(o.t, func() bool {
		got, err := o.one(o.t.Context(), query)
		check(o.t, err)
		return got == "1"
	})
}

func eventually(t *testing.T, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); <-time.After(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the condition is still false after a minute")
		}
	}
}

// lockedBuffer is a log that a test can read while it is written.
type lockedBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) has(text string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Contains(b.text.String(), text)
}

type replicaRow struct {
	ID int64
	V  *string
}

// replica applies a source's changes of the columns id and v to a multiset, as an aggregate or a join does: a
// retraction cancels only an equal row. It drives the source without the engine, so a test decides where it restarts.
type replicaJob struct {
	*owner
	source *source
	table  string
	at     place
	rows   map[string]int
	row    replicaRow
	logged lockedBuffer
	log    *slog.Logger
}

func (r *replicaJob) Next() unsafe.Pointer { r.row = replicaRow{}; return unsafe.Pointer(&r.row) }
func (r *replicaJob) Undo()                { r.t.Error("a row was withdrawn") }

func (r *replicaJob) Refuse(rec operator.BadRecord) { r.t.Errorf("a row was rejected: %s", rec.Reason) }

func (r *replicaJob) Add(kind flow.ChangeKind, _ flow.Time) {
	key := fmt.Sprint(r.row.ID, " NULL")
	if r.row.V != nil {
		key = fmt.Sprint(r.row.ID, " ", *r.row.V)
	}
	if kind == flow.Deleted || kind == flow.UpdatedFrom {
		r.rows[key]--
	} else {
		r.rows[key]++
	}
	if r.rows[key] == 0 {
		delete(r.rows, key)
	}
}

// replicate returns a replica of a table that has not read anything.
func (o *owner) replicate(table string) *replicaJob {
	r := &replicaJob{owner: o, source: newSource(o.url, false), table: table}
	r.source.addOne(table, reflect.TypeFor[replicaRow]())
	r.log = slog.New(slog.NewTextHandler(&r.logged, nil))
	return r
}

// takeSnapshot runs the enumerator's side of a snapshot while join runs that of the only reader.
func (r *replicaJob) takeSnapshot(join func(s *source, at lane) error) error {
	ctx := discovery.With(r.t.Context(), discovery.Context{Log: r.log})
	e := r.source.snapshot()
	defer func() { check(r.t, e.Close()) }()
	lanes, err := e.begin(ctx)
	if err != nil {
		return err
	}
	e.begun = time.Now()
	joined := make(chan error, 1)
	go func() { joined <- join(e.source, lanes[0]) }()
	for opened := false; !opened; {
		if opened, err = e.open(ctx); err != nil {
			return err
		}
	}
	if r.at, err = placeOf(e.Version()); err != nil {
		return err
	}
	return <-joined
}

// snapshot starts again with empty state.
func (r *replicaJob) snapshot() error {
	r.rows = map[string]int{}
	return r.takeSnapshot(func(s *source, at lane) error {
		c, err := s.copy(r.t.Context(), at, r.log)
		if err != nil {
			return err
		}
		for done := false; !done && err == nil; {
			done, err = c.Read(r.t.Context(), r)
		}
		if err != nil {
			return err
		}
		return c.Close()
	})
}

// follow resumes from the stored position, calls during, and reads to the end of the binlog. On an error, it returns to
// the state that it resumed from.
func (r *replicaJob) follow(during func()) error {
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	f, err := r.source.openChangelog(ctx, r.at, &cdc.Changelog{Tables: []*cdc.Table{{}}, To: r}, &operator.ReaderContext{Log: r.log})
	if err != nil {
		return err
	}
	defer func() { check(r.t, f.Close()) }()
	before := maps.Clone(r.rows)
	during()
	// The marker lets the decoder reach the end even if a reset has moved the end backwards.
	r.run("GRANT USAGE ON *.* TO limited")
	check(r.t, f.Mark(ctx))
	defer f.Watch(ctx)()
	for begun, more := false, false; !begun || more || !f.Reached(); begun = begun || more {
		if more, err = f.Next(ctx, time.Now().Add(2*time.Millisecond)); err != nil {
			r.rows = before
			if flow.FailureOf(err).Retryable && ctx.Err() == nil { // as for a new character set
				r.t.Log(err)
				return r.resume()
			}
			return err
		}
	}
	c, err := codec.For[place]()
	check(r.t, err)
	at, _ := f.Position()
	r.at = place{}
	_, err = c.Decode(c.AppendNamed(nil, &at), &r.at)
	return err
}

// step runs a script while the replica is connected. The replica restarts at each "; | ".
func (r *replicaJob) step(script string) error {
	r.t.Helper()
	for part := range strings.SplitSeq(script, "; | ") {
		if err := r.follow(func() { r.run(part) }); err != nil {
			return err
		}
	}
	return nil
}

func (r *replicaJob) resume() error { return r.follow(func() {}) }

// wantEqual compares the replica with its table, which must have rows.
func (r *replicaJob) wantEqual() {
	r.t.Helper()
	rows, err := r.ask(r.t.Context(), "SELECT CONCAT(id, ' ', COALESCE(CONVERT(v USING utf8mb4), 'NULL')) FROM "+quoted(r.table))
	check(r.t, err)
	want := map[string]int{}
	for _, row := range slices.Concat(rows...) {
		want[row]++
	}
	if len(want) == 0 || !maps.Equal(r.rows, want) {
		r.t.Fatalf("the replica has %v, and the table %v", r.rows, want)
	}
}
