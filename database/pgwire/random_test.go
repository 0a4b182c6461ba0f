//go:build integration

package pgwire

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/table"
)

// randomZones have changes of an hour and of half an hour, changes at midnight, and offsets that are not whole hours.
var randomZones = []string{"America/New_York", "UTC", "Australia/Lord_Howe", "Europe/Berlin", "Asia/Kathmandu", "America/Havana"}

// The floors keep the comparison from passing because it compares nothing. Raise them when Weir refuses less.
const (
	leastValid    = 0.98 // of the statements, the share for which PostgreSQL has a result
	leastCompared = 0.98 // of those, the share for which Weir has the same
)

// TestRandomInPostgreSQL compares generated expressions and queries with PostgreSQL: with literals, with parameters, and as
// materialized views whose table changes. Weir may refuse a statement, but must not return another value. The test runs
// WEIR_RANDOM_ROUNDS seeds, beginning with WEIR_SEED, and lists the refusals with -v.
func TestRandomInPostgreSQL(t *testing.T) {
	first := must(strconv.ParseUint(cmp.Or(os.Getenv("WEIR_SEED"), "0"), 10, 64))(t)
	rounds := must(strconv.ParseUint(cmp.Or(os.Getenv("WEIR_RANDOM_ROUNDS"), "6"), 10, 64))(t)
	c := &comparison{grammar: readGrammar(t), postgres: connect(t, newPostgreSQLDatabase(t)), counts: map[form]*outcomes{asQuery: {}, asPrepared: {}, asView: {}}}
	for seed := first; seed < first+rounds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { c.round(t, seed) })
	}
	for f, n := range c.counts {
		t.Logf("%s: %+v", f, *n)
		valid := float64(n.all - n.invalid)
		if valid < leastValid*float64(n.all) || float64(n.equal) < leastCompared*valid || n.equal == 0 {
			t.Errorf("%s, too few results were compared", f)
		}
	}
}

// form is a way to run a sample.
type form string

const (
	asQuery    form = "as a query"
	asPrepared form = "with parameters"
	asView     form = "as a view"
)

// outcomes counts statements. An invalid one fails in PostgreSQL, and a refused one only in Weir. One that is beyond the limits
// computes a value that Weir's types do not have.
type outcomes struct{ all, equal, invalid, refused, beyondLimits int }

type comparison struct {
	grammar        grammar
	postgres, weir *pgx.Conn
	counts         map[form]*outcomes
}

func selecting(expression string) string { return "SELECT id, " + expression + " AS x FROM t" }

func (c *comparison) round(t *testing.T, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 0))
	c.weir = connect(t, startServer(t, Options{}).url)
	inBoth := func(statement string) {
		execute(t, c.postgres, statement)
		execute(t, c.weir, statement)
	}
	apply := func(rule string, times int) {
		for range times {
			inBoth(withLiterals(c.grammar.generate(r, rule, 0).text))
		}
	}
	inBoth("SET TimeZone = '" + randomZones[seed%uint64(len(randomZones))] + "'; DROP TABLE IF EXISTS t")
	apply("create", 1)
	apply("insert", 12)

	var views []sample
	check := func(s sample, withView bool) {
		if !c.compare(t, asQuery, s, "") {
			return
		}
		if parameter.MatchString(s.text) {
			c.compare(t, asPrepared, s, "")
		}
		if withView && c.createView(t, len(views), s) {
			views = append(views, s)
		}
	}
	for i := range 600 {
		s := c.grammar.generate(r, "expression", 1+i%3)
		s.text = selecting(s.text)
		check(s, i%20 == 0)
	}
	for range 40 {
		check(c.grammar.generate(r, "query", r.IntN(2)), true)
	}
	for _, changes := range []int{0, 3, 3} {
		apply("change", changes)
		for i, s := range views {
			c.compare(t, asView, s, fmt.Sprint("TABLE v", i))
		}
	}
}

func (c *comparison) createView(t *testing.T, number int, s sample) bool {
	_, err := c.weir.Exec(t.Context(), fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS %s", number, withLiterals(s.text)))
	if err != nil {
		c.counts[asView].all++
		c.refuse(t, asView, s, err)
	}
	return err == nil
}

func (c *comparison) refuse(t *testing.T, f form, s sample, err error) {
	c.counts[f].refused++
	if sqlState(err) == "XX000" || c.weir.IsClosed() {
		t.Errorf("internal error %s: %v: %s", f, err, s.text)
	} else if testing.Verbose() {
		t.Logf("refused %s: %v: %s", f, err, s.text)
	}
}

// results returns those of Weir and PostgreSQL. Unless instead is "", Weir runs that statement.
func (c *comparison) results(t *testing.T, f form, text, instead string) (got, want *pgconn.Result) {
	var values [][]byte
	if f == asPrepared {
		text, values = withParameters(text)
	}
	run := func(in *pgx.Conn, text string) *pgconn.Result {
		return in.PgConn().ExecParams(t.Context(), withLiterals(text), values, nil, nil, nil).Read()
	}
	return run(c.weir, cmp.Or(instead, text)), run(c.postgres, text)
}

// compare counts the outcome of a sample, and reports whether the results are equal.
func (c *comparison) compare(t *testing.T, f form, s sample, instead string) bool {
	n := c.counts[f]
	n.all++
	switch got, want := c.results(t, f, s.text, instead); {
	case want.Err != nil && sqlState(got.Err) != "XX000":
		n.invalid++
	case got.Err != nil:
		c.refuse(t, f, s, got.Err)
	case difference(got, want) == "":
		n.equal++
		return true
	default:
		c.explain(t, f, s, got, want)
	}
	return false
}

// explain reports the innermost expression of a sample that has different results.
func (c *comparison) explain(t *testing.T, f form, s sample, got, want *pgconn.Result) {
	culprit := s.text
	for _, part := range s.parts {
		x, y := c.results(t, f, selecting(part), "")
		if x.Err == nil && y.Err == nil && difference(x, y) != "" {
			culprit = part
			got, want = x, y
			break
		}
	}
	if isBeyondLimits(want) {
		c.counts[f].beyondLimits++
		return
	}
	t.Errorf("different %s: %s: %s", f, culprit, difference(got, want))
}

var longNumber = regexp.MustCompile(fmt.Sprintf(`[1-9](\.?\d){%d}`, table.MaxDigits))

// isBeyondLimits reports whether a result has a numeric with more digits than Weir's, or a year before 1.
func isBeyondLimits(r *pgconn.Result) bool {
	for _, row := range r.Rows {
		for i, value := range row {
			if r.FieldDescriptions[i].DataTypeOID == pgtype.NumericOID && longNumber.Match(value) || strings.HasSuffix(string(value), " BC") {
				return true
			}
		}
	}
	return false
}

// difference describes the first difference between two sets of rows, or returns "". Values must have the same text, except that
// the last digits of a double precision depend on the mathematical library and on the order of a sum.
func difference(got, want *pgconn.Result) string {
	x, y := sortedRows(got), sortedRows(want)
	if len(x) != len(y) {
		return fmt.Sprintf("got the rows %q, want %q", x, y)
	}
	for row := range y {
		for i, column := range want.FieldDescriptions {
			if x[row][i] != y[row][i] && (column.DataTypeOID != pgtype.Float8OID || !areClose(x[row][i], y[row][i])) {
				return fmt.Sprintf("got %q, want %q", x[row], y[row])
			}
		}
	}
	return ""
}

func areClose(a, b string) bool {
	x, xErr := strconv.ParseFloat(a, 64)
	y, yErr := strconv.ParseFloat(b, 64)
	return xErr == nil && yErr == nil && math.Abs(x-y) <= 1e-13*min(math.Abs(x), math.Abs(y))
}

func sortedRows(r *pgconn.Result) (rows [][]string) {
	for _, row := range r.Rows {
		cells := make([]string, len(row))
		for i, value := range row {
			cells[i] = string(value)
			if value == nil {
				cells[i] = "<null>"
			}
		}
		rows = append(rows, cells)
	}
	slices.SortFunc(rows, slices.Compare)
	return rows
}
