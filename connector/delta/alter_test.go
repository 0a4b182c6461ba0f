package delta

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/lake/laketest"
	"github.com/weirflow/weir/table"
)

func evolutionOf(t *testing.T, options map[string]string) *laketest.Evolution {
	options["path"] = t.TempDir()
	o := newOwner(t, options["path"])
	return &laketest.Evolution{T: t, Driver: Driver(), Options: options, Commits: func() int64 { return o.latest().Version },
		Rows: func() string {
			p := openProvider(t, o.location)
			chunks, err := readAll(t, p.Source(table.ScanRequest{Columns: new(p.Schema()).Names()}))
			no(t, err)
			var rows []string
			for _, chunk := range chunks {
				for row := range chunk.Rows {
					values := slices.Repeat([]string{"null"}, len(chunk.Columns))
					for i, c := range p.Schema().Columns {
						if !chunk.Columns[i].Null(row) {
							values[i] = chunk.Columns[i].Text(c.Type, row)
						}
					}
					rows = append(rows, strings.Join(values, "|"))
				}
			}
			slices.Sort(rows)
			return strings.Join(rows, " ")
		}}
}

func TestAlter(t *testing.T) {
	for name, options := range map[string]map[string]string{
		"by name":              {mappingProperty: "name", "merge-files": "2"},
		"by id, copy-on-write": {mappingProperty: "id", vectorsProperty: "false", feedProperty: "true"},
	} {
		t.Run(name, func(t *testing.T) {
			options[wideningProperty] = "true"
			evolutionOf(t, options).Run()
		})
	}
}

func TestAlterUpgradesOnlyOnRequest(t *testing.T) {
	e := evolutionOf(t, map[string]string{vectorsProperty: "false", "partition-by": "p"})
	if err := TruncateTable(t.Context(), connector.Define("t", table.Schema{}, e.Options)); !errors.Is(err, ErrNoTable) {
		t.Errorf("without a table: %v", err)
	}
	e.Open("id int", "p int", "v text")
	e.Commit("1|1|a", "2|1|b", "3|2|c")
	e.Alter("add w text")
	e.Refuses("no column mapping", "rename v x")
	e.Refuses("no column mapping", "drop v")
	e.Refuses("no type widening", "type id long")
	e.Refuses("partitioned by", "drop p")

	e.Options[mappingProperty], e.Options[wideningProperty], e.Options["partition-by"] = "name", "true", "q"
	e.Alter("rename p q", "drop w", "type q long", "type id decimal(12,1)")
	e.Open("id decimal(12,1)", "q long", "v text")
	e.Commit("1.0|2|A", "-3.0")
	e.Want("1.0|2|A 2.0|1|b")
	want := protocol{3, 7, []string{"columnMapping", "typeWidening"}, []string{"appendOnly", "invariants", "checkConstraints",
		"changeDataFeed", "generatedColumns", "columnMapping", "typeWidening"}}
	if diff := cmp.Diff(want, newOwner(t, e.Options["path"]).latest().protocol); diff != "" {
		t.Error(diff)
	}
}

// TestWidenedKeys supersedes rows whose files and partition values have a narrower type than the key now has.
func TestWidenedKeys(t *testing.T) {
	for _, partitions := range []string{"", "k"} {
		for _, c := range []struct{ from, to, before, after, want string }{
			{"date", "timestamp", "1", "86400000000", "1970-01-02 00:00:00"},
			{"decimal(5,1)", "decimal(25,3)", "1.5", "1.500", "1.500"},
			{"int", "long", "7", "7", "7"},
		} {
			e := evolutionOf(t, map[string]string{wideningProperty: "true", "partition-by": partitions})
			e.Open("k "+c.from, "v text")
			e.Commit(c.before + "|old")
			e.Alter("type k " + c.to)
			e.Want(c.want + "|old")
			e.Open("k "+c.to, "v text")
			e.Commit(c.after + "|new")
			e.Want(c.want + "|new")
		}
	}
}

func TestColumnReplacedUnderRunningSink(t *testing.T) {
	u := newUpserter(t, t.TempDir(), Property(mappingProperty, "name"))
	u.put(1, "lost")
	no(t, AlterTable(t.Context(), connector.Define("t", table.Schema{}, map[string]string{"path": u.location}),
		laketest.Changes("drop value", "add value text")))
	_, err := u.job.End(t.Context())
	wantError(t, err, `has replaced the column "value"`)
	u.start()
	u.put(1, "kept")
	u.end()
	u.check()
}
