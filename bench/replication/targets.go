//go:build unix

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"
)

// target has the copies of the tables.
type target interface {
	// count returns the rows of a table.
	count(table string) (int, error)
	// scan passes each row as a JSON object.
	scan(table string, row func([]byte) error) error
	// cpu returns the CPU seconds of the server so far.
	cpu() float64
}

// digest identifies the rows of a table, in any order.
type digest struct {
	rows int
	sum  uint64
}

func digestOf(t target, table string) (d digest, err error) {
	err = t.scan(table, func(row []byte) error {
		var columns map[string]json.RawMessage
		if err := json.Unmarshal(row, &columns); err != nil {
			return fmt.Errorf("a row of %s: %w", table, err)
		}
		h := fnv.New64a()
		for _, name := range slices.Sorted(maps.Keys(columns)) {
			value := string(columns[name])
			if name == "mtime" { // Debezium writes microseconds.
				if at, err := time.Parse(`"2006-01-02 15:04:05"`, strings.Replace(value, "T", " ", 1)); err == nil {
					value = strconv.FormatInt(at.UnixMicro(), 10)
				}
			}
			fmt.Fprintf(h, "%s=%s,", name, value)
		}
		d.rows, d.sum = d.rows+1, d.sum+h.Sum64()
		return nil
	})
	return d, err
}

// verify compares all values of the targets with those of the source.
func (r *rig) verify(w workload, consumers ...*consumer) error {
	say("verifying")
	for _, table := range w.tables {
		want, err := digestOf(r.source, table)
		if err != nil {
			return err
		}
		for _, c := range consumers {
			if got, err := digestOf(c.target, table); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			} else if got != want || got.rows == 0 {
				return fmt.Errorf("%s: table %s has %d rows with the checksum %x, but the source has %d with %x", c.name, table, got.rows, got.sum, want.rows, want.sum)
			}
		}
	}
	return nil
}

// database is a connection to PostgreSQL.
type database struct {
	ctx        context.Context
	conn       *pgx.Conn
	url        string
	postmaster int
}

func (d *database) exec(statements ...string) error {
	for _, s := range statements {
		if _, err := d.conn.Exec(d.ctx, s); err != nil {
			return fmt.Errorf("%.40s: %w", s, err)
		}
	}
	return nil
}

func (d *database) holds(condition string, args ...any) (ok bool, err error) {
	err = d.conn.QueryRow(d.ctx, "SELECT "+condition, args...).Scan(&ok)
	return ok, err
}

func (d *database) count(table string) (n int, err error) {
	err = d.conn.QueryRow(d.ctx, "SELECT count(*) FROM "+table).Scan(&n)
	return n, err
}

func (d *database) scan(table string, row func([]byte) error) error {
	rows, _ := d.conn.Query(d.ctx, "SELECT row_to_json(t)::text FROM "+table+" t") // ForEachRow returns the error.
	var text []byte
	_, err := pgx.ForEachRow(rows, []any{&text}, func() error { return row(text) })
	return err
}

// cpu excludes the backend that the benchmark polls.
func (d *database) cpu() float64 { return cpuOf(d.postmaster, int(d.conn.PgConn().PID())) }

// topics are those of one consumer. Each is read only while it is asked for.
type topics struct {
	*rig
	broker
	prefix string
	read   map[string]*topic
}

// topic has the last message of each key. A message without a key has its offset as one.
type topic struct {
	client   *kgo.Client
	rows     map[string][]byte
	messages int
}

func (t *topics) poll(table string) (*topic, error) {
	one := t.read[table]
	if one == nil {
		client, err := kgo.NewClient(kgo.SeedBrokers(t.address), kgo.ConsumeTopics(t.prefix+table), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
			kgo.MetadataMinAge(time.Second))
		if err != nil {
			return nil, err
		}
		t.cleanups = append(t.cleanups, func() error { client.Close(); return nil })
		one = &topic{client: client, rows: map[string][]byte{}}
		t.read[table] = one
	}
	for {
		fetches := one.client.PollFetches(nil) //nolint:staticcheck // A nil context polls without waiting.
		if fetches.NumRecords() == 0 {
			return one, fetches.Err()
		}
		for m := range fetches.RecordsAll() {
			key := string(m.Key)
			if m.Key == nil {
				key = strconv.FormatInt(m.Offset, 10)
			}
			one.rows[key] = m.Value
			one.messages++
		}
	}
}

func (t *topics) count(table string) (int, error) {
	one, err := t.poll(table)
	if err != nil {
		return 0, err
	}
	return len(one.rows), nil
}

// awaitMessages waits until the topic of each table has a message for each transaction, and returns an error if it has more.
func (t *topics) awaitMessages(w workload) error {
	for _, table := range w.tables {
		want := t.read[table].messages + t.transactions
		if err := t.await("the messages of "+t.prefix+table, 20*time.Millisecond, func() (bool, error) {
			one, err := t.poll(table)
			return err == nil && one.messages >= want, err
		}); err != nil {
			return err
		}
		if got := t.read[table].messages; got != want {
			return fmt.Errorf("topic %s has %d messages, not %d", t.prefix+table, got, want)
		}
	}
	return nil
}

func (t *topics) scan(table string, row func([]byte) error) error {
	for _, value := range t.read[table].rows {
		if err := row(value); err != nil {
			return err
		}
	}
	return nil
}

func (t *topics) cpu() float64 { return cpuOf(t.pid) }

// lake is a directory of Iceberg tables, which another process of Weir reads.
type lake struct {
	*rig
	options string
}

func (l lake) query(what, table string, row func([]byte) error) error {
	cmd := exec.CommandContext(l.ctx, weirBinary, "sql", "-o", "json", "-e",
		fmt.Sprintf("CREATE CATALOG lake WITH (%s); SELECT %s FROM lake.public.%s", l.options, what, table))
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("reading %s: %w: %s", table, err, &stderr)
	}
	for line := range bytes.Lines(out) {
		err = errors.Join(err, row(line))
	}
	return err
}

func (l lake) count(table string) (int, error) {
	var result struct{ N int }
	err := l.query("count(*) AS n", table, func(row []byte) error { return json.Unmarshal(row, &result) })
	return result.N, err
}

func (l lake) scan(table string, row func([]byte) error) error { return l.query("*", table, row) }
func (lake) cpu() float64                                      { return 0 }
