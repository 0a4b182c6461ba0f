//go:build integration

package mysql_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/test/kit/ahead"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
)

type line struct {
	ID   int64
	Name string
}

func makeLine(n int) line { return line{int64(n), fmt.Sprint("line ", n)} }

// TestSinkSurvives kills a sink by seed, between all steps of its transactions too.
func TestSinkSurvives(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		seeds := 50
		if !d.mariadb() { // it is the same code
			seeds = 10
		}
		count := func(table string) func(line) int {
			return func(l line) int {
				n, err := strconv.Atoi(d.ask(t, fmt.Sprintf("SELECT COUNT(*) FROM %s WHERE id = %d", table, l.ID)))
				must(t, err)
				return n
			}
		}
		table := d.table(t, "(id bigint, name varchar(100), KEY (id))")
		sinktest.Survive(t, mysql.Sink[line](d.url, table), seeds, makeLine, count(table))
		table = d.table(t, "(id bigint PRIMARY KEY, name varchar(100))")
		sinktest.Survive(t, mysql.Sink[line](d.url, table, mysql.Key("id")), seeds/5, makeLine, count(table))
		ahead.Stops(t, mysql.Sink[line](d.url, table, mysql.Key("id")), true, makeLine)
		must(t, sinktest.Backup(t, mysql.Sink[line](d.url, table, mysql.Key("id")), func(n int) line { return makeLine(1e6 + n) }, func(l line) bool { return count(table)(l) == 1 }))
	})
}

var errKilled = errors.New("killed")

// TestSteps ends transactions between any two steps: an epoch is there once.
func TestSteps(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		table := d.table(t, "(id bigint, name varchar(100))")
		at := ""
		sink := mysql.Sink[line](d.url, table, mysql.Step(func(step string) error {
			if step == at {
				at = ""
				return &flow.Failure{Domain: flow.DomainExternal, Cause: errKilled}
			}
			return nil
		}))
		j := &sinktest.Job[line]{Name: flow.JobID(table), Staging: &sinktest.Staging{}}
		must(t, j.Start(t.Context(), sink))
		for i, step := range []string{"connected", "begun", "locked", "written", "ended"} {
			must(t, j.Write(makeLine(i), makeLine(i)))
			at = step
			if in, err := j.End(t.Context()); !in || !errors.Is(err, errKilled) {
				t.Fatalf("%s: %v", step, err)
			}
			must(t, j.Start(t.Context(), sink))
			if n := d.ask(t, "SELECT COUNT(*) FROM "+table); n != fmt.Sprint(2*(i+1)) {
				t.Fatalf("killed at %q: %s rows after %d epochs of two", step, n, i+1)
			}
		}
		j.Stop()
		// Another run of the job takes over.
		other := &sinktest.Job[line]{Name: j.Name, Staging: j.Staging, Attempt: j.Attempt, Epoch: j.Epoch, Prepared: j.Prepared}
		must(t, j.Start(t.Context(), sink))
		must(t, other.Start(t.Context(), sink))
		must(t, j.Write(makeLine(9)))
		if _, err := j.End(t.Context()); !errors.Is(err, connector.ErrReplaced) {
			t.Error(err)
		}
		other.Stop()
		j.Stop()
	})
}

// all has a field of each type, and the text that the server is to have of it.
type all struct {
	ID     int64
	Yes    bool
	Big    uint64
	Float  float64
	Text   string
	Raw    []byte
	JSON   json.RawMessage
	Of     map[string]int
	At     time.Time
	Event  flow.Time
	Span   time.Duration
	None   *string
	Amount json.Number
	State  string
	Digits []byte
}

func TestWrittenValues(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		d.do(t, "SET NAMES utf8mb4", "SET SESSION time_zone = '+00:00'")
		table := d.table(t, "(id bigint PRIMARY KEY, yes tinyint, big bigint unsigned, `float` double, text text CHARACTER SET utf8mb4, raw blob, json json, `of` json, at datetime(6), event timestamp(6) NULL, span time(3), none int, amount decimal(20,3), state enum('new', 'old'), digits decimal(9,2))")
		row := all{7, true, 1<<64 - 1, -0.1, "it's \\ \"\x00\n🚀", []byte("\x00'\\\xff"), json.RawMessage(`{"a": 1}`), map[string]int{"b": 2}, time.Date(2026, 1, 2, 3, 4, 5, 6000, time.FixedZone("", 3600)),
			flow.Time(1_700_000_000_123_456), -time.Hour - 5*time.Millisecond, nil, "12345678901234.567", "new", []byte("-41.50")}
		j := &sinktest.Job[all]{Name: flow.JobID(table), Staging: &sinktest.Staging{}}
		must(t, j.Start(t.Context(), mysql.Sink[all](d.url, table, mysql.Key("id"))))
		must(t, j.Write(row))
		_, err := j.End(t.Context())
		must(t, err)
		j.Stop()
		got := d.ask(t, "SELECT id, yes, big, `float`, HEX(text), HEX(raw), JSON_EXTRACT(json, '$.a'), JSON_EXTRACT(`of`, '$.b'), at, event, span, none IS NULL, amount, state, digits FROM "+table)
		want := fmt.Sprintf("7 1 18446744073709551615 -0.1 %X 00275CFF 1 2 2026-01-02 02:04:05.000006 2023-11-14 22:13:20.123456 -01:00:00.005 1 12345678901234.567 new -41.50", row.Text)
		if got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	})
}

// TestRefusedRows: rows that the table does not take are left out, and no others, also among many; one that would overwrite another's by a unique
// index is one of them.
func TestRefusedRows(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		table := d.table(t, "(id bigint PRIMARY KEY, name varchar(10) UNIQUE, CHECK (id <> 13))")
		j := &sinktest.Job[sdk.Change[line]]{Name: flow.JobID(table), Staging: &sinktest.Staging{}, Policy: operator.BadPolicy{Mode: operator.BadSkip}}
		must(t, j.Start(t.Context(), mysql.ChangeSink[line](d.url, table, mysql.Key("id"))))
		defer j.Stop()
		put := func(changes ...sdk.Change[line]) {
			t.Helper()
			must(t, j.Write(changes...))
			_, err := j.End(t.Context())
			must(t, err)
		}
		var changes []sdk.Change[line]
		for i := range 300 {
			l := makeLine(i)
			if i%100 == 7 {
				l.Name = strings.Repeat("long", 9)
			}
			changes = append(changes, sdk.Change[line]{Row: l})
		}
		put(changes...)
		if n := d.ask(t, "SELECT COUNT(*) FROM "+table); n != "296" {
			t.Errorf("%s rows, want 296", n)
		}
		put(sdk.Change[line]{Row: line{1000, "line 1"}}, sdk.Change[line]{Row: line{2, "two"}, Kind: sdk.UpdatedTo}, sdk.Change[line]{Row: line{ID: 3}, Kind: sdk.Deleted},
			sdk.Change[line]{Row: line{4, "x"}, Kind: sdk.UpdatedFrom}, sdk.Change[line]{Row: line{1004, "line 3"}, Kind: sdk.UpdatedTo},
			sdk.Change[line]{Row: line{5, "x"}}, sdk.Change[line]{Row: line{5, "y"}, Kind: sdk.Deleted}, sdk.Change[line]{Row: line{6, "y"}, Kind: sdk.Deleted}, sdk.Change[line]{Row: line{6, "six"}})
		if got, want := d.ask(t, "SELECT id, name FROM "+table+" WHERE id < 7 OR id > 999 ORDER BY id"), "0 line 0\n1 line 1\n2 two\n6 six\n1004 line 3"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if len(j.Said) == 0 || !strings.Contains(j.Said[0], "rejects records") {
			t.Errorf("nobody was told: %q", j.Said)
		}
		other := &sinktest.Job[sdk.Change[line]]{Name: "letters", Staging: &sinktest.Staging{}, Policy: operator.BadPolicy{Mode: operator.BadDeadLetter}}
		if err := other.Start(t.Context(), mysql.ChangeSink[line](d.url, table, mysql.Key("id"))); err == nil || !strings.Contains(err.Error(), "skip bad records") {
			t.Error(err)
		}
		other.Stop()
	})
}

func TestSinkErrors(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		table := d.table(t, "(id bigint PRIMARY KEY, name varchar(100), KEY (name))")
		start := func(sink operator.Sink[line]) error {
			j := &sinktest.Job[line]{Name: flow.JobID(table), Staging: &sinktest.Staging{}}
			defer j.Stop()
			return j.Start(t.Context(), sink)
		}
		for want, err := range map[string]error{
			"does not exist":                            start(mysql.Sink[line](d.url, "nowhere")),
			"has no primary key or unique index":        start(mysql.Sink[line](d.url, table, mysql.Key("name"))),
			"the user or the password is wrong":         start(mysql.Sink[line](strings.Replace(d.url, ":weir@", ":wrong@", 1), table)),
			"which has no transactions":                 start(mysql.Sink[line](d.url, d.table(t, "(id bigint, name varchar(100)) ENGINE = MyISAM"))),
			"ChangeSink requires mysql.Key":             mysql.ChangeSink[line](d.url, table).(interface{ Validate() error }).Validate(),
			`which matches no field of mysql_test.line`: start(mysql.Sink[line](d.url, table, mysql.Key("other"))),
		} {
			if err == nil || !strings.Contains(err.Error(), want) || flow.FailureOf(err).Retryable {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		d.do(t, "GRANT SELECT ON "+table+" TO limited")
		if err := start(mysql.Sink[line](strings.Replace(d.url, "weir:weir", "limited:limited", 1), table)); err == nil || !strings.Contains(err.Error(), "the user lacks a privilege") {
			t.Error(err)
		}
		d.do(t, "REVOKE SELECT ON "+table+" FROM limited")
	})
}

// TestServerRestarts: the job goes on when the server was ended and has come back.
func TestServerRestarts(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		command := strings.Fields(os.Getenv("WEIR_MYSQL_RESTART"))
		if len(command) == 0 {
			t.Skip("WEIR_MYSQL_RESTART is not set; set it to a command that restarts the servers")
		}
		from, to := followed(t, d, 1000)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- copyJob{d.url, from, to, t.TempDir()}.run(ctx) }()
		same(t, d, from, to, ended)
		disturb(t, d, newRand(7), from, 20)
		restart(t, command)
		d = d.again(t)
		disturb(t, d, newRand(8), from, 20)
		same(t, d, from, to, ended)
		cancel()
		<-ended
		d.do(t, "DROP TABLE "+from+", "+to)
	})
}
