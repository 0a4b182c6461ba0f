package iceberg

import (
	"errors"
	"testing"

	"github.com/weirflow/weir/connector/internal/lake/laketest"
)

func evolutionOf(t *testing.T, options map[string]string) *laketest.Evolution {
	return &laketest.Evolution{T: t, Driver: Driver(), Options: options,
		Rows: func() string {
			rows, err := selectAll(t, define(options, ""))
			no(t, err)
			return rows
		},
		Commits: func() int64 {
			name, in, err := nameOf(define(options, ""))
			no(t, err)
			c, err := named(name, in)
			no(t, err)
			defer c.Close()
			lt, err := c.load(t.Context())
			no(t, err)
			return int64(len(lt.MetadataLog))
		}}
}

func TestAlter(t *testing.T) {
	for name, options := range map[string]map[string]string{
		"equality deletes": {"merge-files": "2"},
		"position deletes": {"delete-files": "position"},
	} {
		t.Run(name, func(t *testing.T) {
			options["path"] = t.TempDir()
			e := evolutionOf(t, options)
			e.Run()
			e.Refuses("part of its key", "drop key")
		})
	}
}

func TestAlterPartitioned(t *testing.T) {
	options := map[string]string{"path": t.TempDir(), "partition-by": "bucket(id, 2)"}
	if err := TruncateTable(t.Context(), define(options, "")); !errors.Is(err, ErrNoTable) {
		t.Errorf("without a table: %v", err)
	}
	e := evolutionOf(t, options)
	e.Open("id int", "v text")
	e.Commit("1|a", "2|b", "3|c")
	e.Refuses("partitioned by", "drop id")
	e.Refuses("a partition field", "rename v id_bucket")
	e.Alter("type id long", "rename id key")
	options["partition-by"] = "bucket(key, 2)"
	e.Open("key long", "v text")
	e.Commit("1|A", "-2")
	e.Want("1|A 3|c")
	no(t, TruncateTable(t.Context(), define(options, "")))
	e.Want("")
}
