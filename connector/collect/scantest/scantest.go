// Package scantest is the conformance suite for implementations of [connector.TableProvider]. It compares scans with
// random predicates and limits with the result of filtering a full scan.
package scantest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/table"
)

// Options configure [Check].
type Options struct {
	// Seed determines the requests.
	Seed uint64
	// Rounds is the number of requests; 0 means 200.
	Rounds int
	// Snapshot declares that the source takes no checkpoints before it has read the whole table, so it is not resumed.
	Snapshot bool
}

// Check fails the test unless a bounded table keeps the scan contract:
//
//  1. A scan returns every row that satisfies the predicates, and no row that fails an exact one.
//  2. With a limit, it returns at least that many of these rows, or all of them.
//  3. A scan that resumes from a checkpoint with other predicates returns each row that satisfies both sets once.
//  4. The statistics of a column bound its values.
//
// The table must have rows, and should have several files or row groups with different values; see [Sample].
func Check(t sourcetest.TB, p connector.TableProvider, o Options) {
	t.Helper()
	if o.Rounds == 0 {
		o.Rounds = 200
	}
	schema := p.Schema()
	c := &checker{t: t, provider: p, schema: schema, rand: rand.New(rand.NewPCG(o.Seed, 1))}
	if c.rows = c.read(table.ScanRequest{Columns: schema.Names()}); len(c.rows) == 0 {
		t.Fatalf("the table has no rows")
	}
	c.checkStatistics()
	selective := 0
	for round := range o.Rounds {
		r := c.request()
		want := c.expected(r.Columns, r.Predicates)
		if len(want) > 0 && len(want) < len(c.rows) {
			selective++
		}
		c.checkScan(r, want)
		if round%10 == 0 && !o.Snapshot {
			c.checkResume(r.Predicates, c.request().Predicates)
		}
	}
	if selective < o.Rounds/5 {
		t.Errorf("only %d of %d requests select a part of the table; give it more varied values", selective, o.Rounds)
	}
}

// Examined returns the number of rows that reach the row filter of a condition. It shows whether the source skips data.
func Examined(t sourcetest.TB, p connector.TableProvider, w table.Condition) (rows int) {
	t.Helper()
	c := &checker{t: t, provider: p, schema: p.Schema(), rand: rand.New(rand.NewPCG(0, 1))}
	predicate := c.predicate(w)
	// A second column keeps the reader from evaluating the filter on a dictionary.
	predicate.Columns = append(predicate.Columns, w.Column)
	newFilter := predicate.NewFilter
	predicate.NewFilter = func() table.RowFilter {
		filter := newFilter()
		return func(chunk *table.Chunk) ([]int32, error) {
			rows += chunk.Len()
			return filter(chunk)
		}
	}
	c.read(table.ScanRequest{Predicates: []table.Predicate{predicate}})
	return rows
}

type checker struct {
	t        sourcetest.TB
	provider connector.TableProvider
	schema   table.Schema
	rand     *rand.Rand
	rows     []row // of a full scan
}

// row holds each column's value in a vector of one element.
type row map[string]*table.Vector

func (c *checker) typeOf(column string) table.Type {
	return c.schema.Columns[c.schema.Find(column)].Type
}

func (c *checker) start(r table.ScanRequest, from *sourcetest.State) *sourcetest.Job[table.Chunk] {
	o := sourcetest.Options{Readers: 1 + c.rand.IntN(2), Seed: c.rand.Uint64(), Max: 1024, Real: true}
	if c.rows != nil && o.Seed%2 == 0 { // Half of the scans after the first read as the SQL engine does.
		return sourcetest.Start(c.t, borrowingSource(c.provider, r), o, from)
	}
	return sourcetest.Start(c.t, c.provider.Source(r), o, from)
}

func (c *checker) read(r table.ScanRequest) []row {
	c.t.Helper()
	job := c.start(r, nil)
	defer job.Close()
	job.ReadAll()
	if len(job.Bad) > 0 {
		c.t.Fatalf("%s: a row cannot be read: %s", describe(r), job.Bad[0].Reason)
	}
	return c.rowsOf(r, job.Values())
}

func (c *checker) rowsOf(r table.ScanRequest, chunks []table.Chunk) (rows []row) {
	for _, chunk := range chunks {
		if len(chunk.Columns) != len(r.Columns) {
			c.t.Fatalf("%s: a chunk has %d columns", describe(r), len(chunk.Columns))
		}
		for i := range int32(chunk.Len()) {
			if chunk.Chosen != nil {
				i = chunk.Chosen[i]
			}
			values := row{}
			for j, name := range r.Columns {
				values[name] = new(chunk.Columns[j].Pick([]int32{i}))
			}
			rows = append(rows, values)
		}
	}
	return rows
}

// format returns the rows that pass the predicates as sorted strings.
func (c *checker) format(rows []row, columns []string, predicates []table.Predicate) (all []string) {
	filters := make([]table.RowFilter, len(predicates))
	for i, p := range predicates {
		filters[i] = p.NewFilter()
	}
next:
	for _, r := range rows {
		for i, p := range predicates {
			if passed, _ := filters[i](&table.Chunk{Rows: 1, Columns: []table.Vector{*r[p.Columns[0]]}}); len(passed) == 0 {
				continue next
			}
		}
		var b strings.Builder
		for _, name := range columns {
			if v := r[name]; v.Null(0) {
				b.WriteString("NULL ")
			} else {
				fmt.Fprintf(&b, "%q ", v.Text(c.typeOf(name), 0))
			}
		}
		all = append(all, b.String())
	}
	slices.Sort(all)
	return all
}

func (c *checker) expected(columns []string, predicates []table.Predicate) []string {
	return c.format(c.rows, columns, predicates)
}

// remaining returns the predicates that the caller must evaluate itself.
func (c *checker) remaining(predicates []table.Predicate) []table.Predicate {
	return slices.DeleteFunc(slices.Clone(predicates), func(p table.Predicate) bool {
		p.NewFilter = nil
		return c.provider.Supports(p) == table.Exact
	})
}

func (c *checker) checkScan(r table.ScanRequest, want []string) {
	c.t.Helper()
	columns, remaining := r.Columns, c.remaining(r.Predicates)
	r.Columns = (&table.ScanRequest{Columns: columns, Predicates: remaining}).ColumnsRead()
	got := c.format(c.read(r), columns, remaining)
	least := len(want)
	if r.Limit > 0 && len(remaining) == 0 {
		least = min(least, int(r.Limit))
	}
	if extra := without(got, want); len(extra) > 0 {
		c.t.Fatalf("%s returns %d rows too many, such as %s", describe(r), len(extra), extra[0])
	}
	if len(got) < least {
		c.t.Fatalf("%s returns %d rows instead of %d; it lacks %s", describe(r), len(got), least, without(want, got)[0])
	}
}

func (c *checker) checkResume(before, after []table.Predicate) {
	c.t.Helper()
	first := table.ScanRequest{Columns: c.schema.Names(), Predicates: before}
	second := table.ScanRequest{Columns: first.Columns, Predicates: after}
	job := c.start(first, nil)
	defer job.Close()
	for steps := c.rand.IntN(8); steps > 0 && !job.Ended(); steps-- {
		if _, _, err := job.Step(); err != nil {
			c.t.Fatalf("%s: %v", describe(first), err)
		}
	}
	resumed := c.start(second, job.Snapshot())
	defer resumed.Close()
	resumed.ReadAll()
	both := slices.Concat(before, after)
	got := c.format(c.rowsOf(first, slices.Concat(job.Values(), resumed.Values())), first.Columns, both)
	if want := c.expected(first.Columns, both); !slices.Equal(got, want) {
		c.t.Fatalf("%s, resumed as %s, returns %d of the rows that satisfy both, instead of %d", describe(first), describe(second),
			len(got), len(want))
	}
}

func (c *checker) checkStatistics() {
	c.t.Helper()
	names := c.schema.Names()
	s := c.provider.Statistics(names...)
	if s.Columns != nil && len(s.Columns) != len(names) {
		c.t.Fatalf("there are statistics for %d of %d columns", len(s.Columns), len(names))
	}
	for i, of := range s.Columns {
		nulls := int64(0)
		for _, r := range c.rows {
			v := r[names[i]]
			if v.Null(0) {
				nulls++
			} else if value := v.Value(c.typeOf(names[i]), 0); !table.Equal(names[i], value).MayMatch(of, int64(len(c.rows))) {
				c.t.Fatalf("the value %v of column %q is outside its statistics %+v", value, names[i], of)
			}
		}
		if of.NullsKnown && of.Nulls != nulls {
			c.t.Errorf("column %q has %d NULLs, but its statistics say %d", names[i], nulls, of.Nulls)
		}
	}
}

// without returns the multiset difference of two sorted lists.
func without(all, others []string) (rest []string) {
	for _, s := range all {
		i, found := slices.BinarySearch(others, s)
		others = others[i:]
		if found {
			others = others[1:]
		} else {
			rest = append(rest, s)
		}
	}
	return rest
}

func describe(r table.ScanRequest) string {
	var conditions []string
	for _, p := range r.Predicates {
		conditions = append(conditions, fmt.Sprint(p.Conditions))
	}
	return fmt.Sprintf("the scan of %q where %s with limit %d", r.Columns, strings.Join(conditions, " and "), r.Limit)
}
