//go:build integration

package lakemodel

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

func (r *run) start(j *job) { j.start(1 + r.random.IntN(2)) }

func (r *run) selectAll() string {
	return fmt.Sprintf("SELECT id, p, %s AS v, extract(epoch FROM at)::bigint AS seconds FROM t", r.last.V)
}

// resetWriter defines the writer for the table as it is now, without state and input.
func (r *run) resetWriter() {
	r.own, r.positions = map[int64]bool{}, r.upsert && r.format == "iceberg" && r.random.IntN(2) == 0
	r.result = rows{}
	r.writer.reset(r.writerSQL())
}

func (r *run) writerSQL() string {
	p, key, options := "int", "", r.options
	if r.last.Wide {
		p = "bigint"
	}
	if r.last.PartitionBy != "" {
		options += fmt.Sprintf(", 'partition-by' = '%s'", r.last.PartitionBy)
	}
	if r.expires {
		options += ", 'expire-after' = '1 ms'"
	}
	if r.merge {
		options += ", 'merge-files' = '2'"
	}
	from := "changes"
	if r.upsert {
		if r.positions {
			options += ", 'delete-files' = 'position'"
		}
		key = ", PRIMARY KEY (id) NOT ENFORCED"
		from = "(SELECT *, row_number() OVER (PARTITION BY id ORDER BY serial DESC) AS n FROM changes) c WHERE n = 1 AND NOT deleted"
	}
	return fmt.Sprintf(`CREATE TABLE changes (id bigint, p int, v text, seconds bigint, serial bigint, deleted boolean)
		WITH (connector = 'file', path = '%s', format = 'json', 'source.monitor-interval' = '50 ms');
		CREATE TABLE t (id bigint NOT NULL, p %s, %s text, at timestamptz%s) WITH (%s);
		INSERT INTO t SELECT id, p, v, to_timestamp(seconds) FROM %s`, r.writer.files(), p, r.last.V, key, options, from)
}

// resetFollower defines the follower for the table as it is now, without state and output.
func (r *run) resetFollower() {
	options, retracts := r.options, "false"
	if r.upsert {
		options, retracts = options+", 'read-change-feed' = 'true'", "_change_type IN ('delete', 'update_preimage')"
	}
	r.follower.reset(fmt.Sprintf(`CREATE TABLE t WITH (%s, follow = '100 ms');
		CREATE TABLE copy (retracts boolean, id bigint, p bigint, v text, seconds bigint) WITH (connector = 'file', path = '%s', format = 'json');
		INSERT INTO copy SELECT %s, %s`, options, r.follower.files(), retracts, strings.TrimPrefix(r.selectAll(), "SELECT ")))
	r.lagging = true
	if r.expires && r.merge { // The writer may still expire the snapshot that the follower is about to read.
		r.follower.reason = "expire-after"
	}
}

func (r *run) next() int64 {
	r.counter++
	return r.counter
}

// newRows returns rows with unused ids. Their values need escaping in paths, and some are NULL or before 1970.
func (r *run) newRows(n int) (all []tuple) {
	for range n {
		all = append(all, tuple{ID: r.next(), P: int64(r.random.IntN(4) - 1), At: int64(r.random.IntN(3)-1) * 90_000,
			V: []string{"", "a", "São Paulo", "b/c=d%41"}[r.random.IntN(4)]})
	}
	return all
}

// pick returns an id of the model, or 0 if it is empty.
func (r *run) pick() int64 {
	ids := slices.Sorted(maps.Keys(r.model))
	if len(ids) == 0 {
		return 0
	}
	return ids[r.random.IntN(len(ids))]
}

// write gives the writer a file of changes. The first is a new row, which shows when the file is committed.
func (r *run) write() {
	var lines bytes.Buffer
	for i, t := range r.newRows(1 + r.random.IntN(3)) {
		deleted := false
		if id := r.pick(); r.upsert && i > 0 && r.earlier[id] == nil {
			t.ID, deleted = id, r.own[id] && r.random.IntN(3) == 0
		}
		var before *tuple
		if old, ok := r.model[t.ID]; ok {
			before = &old
		}
		r.earlier[t.ID], r.model[t.ID], r.own[t.ID] = append(r.earlier[t.ID], before), t, !deleted
		r.result[t.ID] = t
		if deleted {
			delete(r.model, t.ID)
			delete(r.result, t.ID)
		}
		must(r.t, json.NewEncoder(&lines).Encode(struct {
			row
			Serial  int64 `json:"serial"`
			Deleted bool  `json:"deleted"`
		}{row(t), r.next(), deleted}))
	}
	r.note("    the writer gets %s", bytes.ReplaceAll(lines.Bytes(), []byte("\n"), []byte(" ")))
	hidden, complete := filepath.Join(r.writer.dir, "next"), time.Now().Add(-time.Minute)
	must(r.t, os.WriteFile(hidden, lines.Bytes(), 0o666))
	must(r.t, os.Chtimes(hidden, complete, complete))
	must(r.t, os.Rename(hidden, filepath.Join(r.writer.files(), fmt.Sprintf("%05d.jsonl", r.counter))))
	r.lagging = true
	if r.expires {
		r.follower.reason = "expire-after"
	}
}
