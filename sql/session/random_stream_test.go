package session

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/parse"
)

// streamTable is a random table as a log of versions. The table that queries read is a view of the log.
type streamTable struct {
	log, columns, rows, view string
}

// streamTables generates tables with an event time that is often late or NULL. A table is empty, or append-only, or its
// rows are updated and deleted, in which case the replaced versions hold floating-point outliers.
func (g *generator) streamTables() (tables []streamTable) {
	for i := range 3 {
		t := randomTable{name: fmt.Sprintf("t%d", i),
			columns: []randomColumn{{"id", "integer"}, {"k", "integer"}, {"ts", "timestamp"}, {"f", "double precision"}}}
		for j := range 1 + g.IntN(3) {
			t.columns = append(t.columns, randomColumn{fmt.Sprintf("c%d", j), randomKinds[g.IntN(len(randomKinds))]})
		}
		var names, columns, rows []string
		for _, c := range t.columns {
			names, columns = append(names, c.name), append(columns, c.name+" "+c.kind)
		}
		updated, count := i == 1 || i == 2 && g.IntN(2) == 0, 10+g.IntN(30)
		if i == 2 && g.IntN(2) == 0 {
			count = 0
		}
		seen := map[int]bool{}
		for seq := count; seq > 0; seq-- { // latest first
			id := seq
			if updated {
				id = g.IntN(count / 2)
			}
			row := []string{fmt.Sprint(seq), fmt.Sprint(updated && g.IntN(4) == 0), fmt.Sprint(id)}
			for _, c := range t.columns[1:] {
				value := g.literal(c.kind)
				if c.name == "f" && seen[id] && g.IntN(2) == 0 {
					value = []string{"'1e18'", "'-1e40'", "'1e-30'"}[g.IntN(3)] + "::double precision"
				} else if g.IntN(6) == 0 {
					value = "NULL"
				}
				row = append(row, value)
			}
			rows, seen[id] = append(rows, "("+strings.Join(row, ", ")+")"), true
		}
		log := t.name + "_log"
		from := log
		if updated {
			from = "(SELECT *, row_number() OVER (PARTITION BY id ORDER BY seq DESC) AS n FROM " + log + ") v WHERE n = 1 AND NOT deleted"
		}
		tables = append(tables, streamTable{log: log, columns: "seq integer, deleted boolean, " + strings.Join(columns, ", "),
			rows: strings.Join(rows, ", "),
			view: fmt.Sprintf("CREATE VIEW %s AS SELECT %s FROM %s;", t.name, strings.Join(names, ", "), from)})
		g.tables = append(g.tables, t)
	}
	return tables
}

// timeQuery generates a query that uses the event time without a window, or that aggregates what may be no rows.
func (g *generator) timeQuery() string {
	a, b := g.table(), g.table()
	pick := func(from ...string) string { return from[g.IntN(len(from))] }
	id, k, ts, f := a.columns[0].name, a.columns[1].name, a.columns[2].name, a.columns[3].name
	key := pick(ts, ts, ts+" + INTERVAL '1' HOUR", "date_trunc('day', "+ts+")")
	where := pick("", "", " WHERE "+g.condition(a.columns, 0), " WHERE "+k+" > 100", " WHERE "+ts+" <= now()",
		" WHERE "+ts+" IS NULL OR "+ts+" > now() - INTERVAL '1' DAY")
	aggregates := fmt.Sprintf("count(*), sum(%s), avg(%[1]s), min(%s), count(DISTINCT %s)", f, ts, k)
	switch g.IntN(11) {
	case 0:
		return fmt.Sprintf("SELECT DISTINCT %s, %s FROM %s%s", k, key, a.text, where)
	case 1:
		return fmt.Sprintf("SELECT %s, %s FROM %s%s GROUP BY %[1]s", key, aggregates, a.text, where)
	case 2:
		return fmt.Sprintf("SELECT %s FROM %s%s%s", aggregates, a.text, where, pick("", "", " GROUP BY ROLLUP ("+k+", "+ts+")"))
	case 3:
		return fmt.Sprintf("SELECT * FROM (SELECT %s, %s() OVER (PARTITION BY %s ORDER BY %[1]s DESC) AS n FROM %[4]s%[5]s) x WHERE n <= %[6]d",
			id, pick("row_number", "rank"), key, a.text, where, 1+g.IntN(2))
	case 4:
		return fmt.Sprintf("SELECT * FROM (SELECT %s, row_number() OVER (PARTITION BY %[1]s ORDER BY %[1]s) AS n FROM %s%s) x WHERE n <= 2",
			ts, a.text, where)
	case 5:
		return fmt.Sprintf("SELECT %s, %s FROM %s %s JOIN %s ON %s = %s%s", id, b.columns[0].name, a.text, pick("", "LEFT", "RIGHT", "FULL"),
			b.text, ts, b.columns[2].name, where)
	case 6:
		return fmt.Sprintf("SELECT %s FROM %s WHERE %s (SELECT %s FROM %s WHERE %s > %d)", id, a.text,
			pick(ts+" IN", ts+" NOT IN", ts+" >= ALL"), b.columns[2].name, b.text, b.columns[1].name, g.IntN(12))
	case 7:
		return fmt.Sprintf("SELECT id, %s OVER (PARTITION BY %s ORDER BY id) FROM %s", // The versioned tables have no watermark.
			pick("count(*)", "lag(k)", "lead(ts)", "min(f)"), pick("ts", "k > 3, ts", "ts + INTERVAL '1' HOUR"),
			pick("t0", "(SELECT k, ts, max(id) AS id, max(f) AS f FROM t0 GROUP BY k, ts) x"))
	case 8:
		return fmt.Sprintf("SELECT %s, %s FROM %s %s JOIN %s ON %s%s < %s", id, b.columns[0].name, a.text, pick("LEFT", "RIGHT", "FULL"),
			b.text, pick("", k+" = "+b.columns[1].name+" AND "), ts, b.columns[2].name)
	case 9:
		return fmt.Sprintf("SELECT %s FROM %s WHERE %s EXISTS (SELECT 1 FROM %s WHERE %s%s > %[1]s)", id, a.text, pick("", "NOT"),
			b.text, pick("", k+" = "+b.columns[1].name+" AND "), b.columns[0].name)
	}
	return fmt.Sprintf("SELECT %s, (SELECT %s FROM %s%s) FROM %s", b.columns[0].name, pick("count(*)", "sum("+f+")", "max("+ts+")"),
		a.text, where, b.text)
}

// trickle is a source that reads three records at a time and pauses in between, so that watermarks and updates flow
// while it reads.
type trickle struct {
	operator.Source[connector.Message]
}

func (s trickle) Reader(ctx *operator.ReaderContext) (operator.Reader[connector.Message], error) {
	r, err := s.Source.Reader(ctx)
	return &trickleReader{Reader: r, now: ctx.Now}, err
}

type trickleReader struct {
	operator.Reader[connector.Message]
	now    func() flow.Time
	paused bool
}

func (r *trickleReader) Read(into *operator.Records[connector.Message], _ int) (operator.Status, error) {
	if r.paused = !r.paused; r.paused {
		return operator.WaitUntil(r.now() + 200), nil
	}
	return r.Reader.Read(into, 3)
}

// loadStreamTables creates the tables in a batch session, and returns their definitions and connectors for a streaming
// session.
func loadStreamTables(t *testing.T, batch *Session, tables []streamTable) (definitions string, drivers []connector.Driver) {
	for _, table := range tables {
		text := fmt.Sprintf("CREATE TABLE %s (%s); %s", table.log, table.columns, table.view)
		if table.rows != "" {
			text += fmt.Sprintf("INSERT INTO %s VALUES %s;", table.log, table.rows)
		}
		statements, err := parse.Parse(text + "SELECT * FROM " + table.log + " ORDER BY seq")
		var log bytes.Buffer
		for i := 0; i < len(statements) && err == nil; i++ {
			err = batch.Run(t.Context(), statements[i], Print(&log, "json"))
		}
		if err != nil {
			t.Fatalf("%s\n%v", text, err)
		}
		var messages []connector.Message
		for line := range bytes.Lines(log.Bytes()) {
			messages = append(messages, connector.Message{Value: line, Time: flow.MinTime})
		}
		definitions += fmt.Sprintf("CREATE TABLE %s (%s, WATERMARK FOR ts AS ts) WITH (connector = '%[1]s'); %[3]s",
			table.log, table.columns, table.view)
		read := func(*connector.Definition) (operator.Source[connector.Message], error) {
			return trickle{slice.Splits(messages)}, nil
		}
		drivers = append(drivers, connector.Driver{Name: table.log, Read: read})
	}
	return definitions, drivers
}

// TestRandomStreams expects the changes of random streaming queries to add up to the batch result, although the input
// has updates, deletes, late and NULL event times, and empty tables.
func TestRandomStreams(t *testing.T) {
	seed, rounds := randomSeed(t, 31), uint64(6)
	if os.Getenv("WEIR_SEED") != "" {
		rounds = 60
	}
	const queries = 24
	var compared, empty, rejected uint64
	for round := range rounds {
		g, batch := &generator{Rand: rand.New(rand.NewPCG(seed, round))}, &Session{Options: Options{Parallelism: 1}}
		tables := g.streamTables()
		definitions, drivers := loadStreamTables(t, batch, tables)
		for i := range queries {
			query := g.timeQuery()
			general := i%3 == 0
			if general {
				query = g.query()
			}
			want, err := batch.ask(t, query)
			if err != nil {
				t.Fatalf("seed %d, round %d: %s\n%v", seed, round, query, err)
			}
			slices.Sort(want)
			stream := Session{Options: Options{Parallelism: 1 + g.IntN(3), Drivers: drivers}}
			stream.testing.plain = g.IntN(4) == 0
			got, err := addedLive(t, definitions+query, stream)
			if _, ok := errors.AsType[*parse.Error](err); ok && general && strings.Contains(err.Error(), "requires") {
				rejected++ // OVER without a window or a time order
				continue
			}
			if err != nil || !slices.Equal(got, want) {
				t.Fatalf("seed %d, round %d, parallelism %d: %+v\n%s\n%v %s",
					seed, round, stream.Parallelism, tables, query, err, difference(got, want))
			}
			compared++
			if len(want) == 0 {
				empty++
			}
		}
	}
	t.Logf("%d queries returned the batch result, which was empty for %d; %d were rejected", compared, empty, rejected)
	if compared-empty < rounds*queries/2 {
		t.Error("too few results were compared: want rows from half of the queries")
	}
}
