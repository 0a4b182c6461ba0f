package postgres

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/flow"
)

// ordersState returns a table with a partition that has rows, and an empty one.
func ordersState() *tableState {
	partition := func(oid uint32, name string) partitionState {
		return partitionState{relationState: relationState{OID: oid, Name: name, Kind: "r", Full: true}, File: oid, Link: "50/"}
	}
	t := &tableState{relationState: relationState{OID: 1, Name: "public.orders", Kind: "p", Full: true}, Named: 1,
		Publication: "8:60", Membership: "9", Listed: true, Key: primaryKey{Constraint: 4, File: 5},
		Columns:    []columnState{{Num: 1, Name: "id", Version: "50"}, {Num: 2, Name: "note", Version: "50"}},
		Partitions: []partitionState{partition(2, "public.filled"), partition(3, "public.empty")}}
	t.Partitions[1].EmptyAt = 100
	return t
}

// TestStoredBaseline pins the format of docs/format/postgres.md.
func TestStoredBaseline(t *testing.T) {
	const stored = `[{"configured":"\"orders\"","oid":1,"name":"public.orders","publication":"8:60","membership":"9",` +
		`"key":{"constraint":4,"file":5},"full":true,"columns":[{"num":1,"name":"id","version":"50","use":"read","identity":true},` +
		`{"num":2,"name":"note","version":"50","identity":true}],"partitions":[{"oid":2,"name":"public.filled","file":2,"link":"50/",` +
		`"written":true},{"oid":3,"name":"public.empty","file":3,"link":"50/"}]}]`
	want := []*tableBaseline{newBaseline(`"orders"`, ordersState(), []string{"id"})}
	if got := encodeBaselines(want); got != stored {
		t.Errorf("the baseline is stored as\n%s\nand was stored as\n%s", got, stored)
	}
	var got []*tableBaseline
	if err := json.Unmarshal([]byte(stored), &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the stored baseline is decoded as %+v: %v", got, err)
	}
}

func TestAdvanceBaseline(t *testing.T) {
	added := func(t *tableState) *partitionState {
		relation := relationState{OID: 7, Name: "public.new", Kind: "r"}
		t.Partitions = append(t.Partitions, partitionState{relationState: relation, File: 7, Link: "70/"})
		return &t.Partitions[2]
	}
	for name, c := range map[string]struct {
		change func(*tableState)
		want   string
	}{
		"nothing":                  {func(*tableState) {}, ""},
		"replaced":                 {func(t *tableState) { t.Named = 6 }, "replaced by another table"},
		"dropped":                  {func(t *tableState) { *t = tableState{} }, "was dropped"},
		"new file with old rows":   {func(t *tableState) { t.Partitions[0].File, t.Partitions[0].KeptRows = 6, true }, ""},
		"new file":                 {func(t *tableState) { t.Partitions[0].File = 6 }, "SkipTruncate"},
		"emptied":                  {func(t *tableState) { t.Partitions[0].File, t.Partitions[0].EmptyAt = 6, 200 }, "SkipTruncate"},
		"new file, always empty":   {func(t *tableState) { t.Partitions[1].File = 6 }, ""},
		"new file, no more empty":  {func(t *tableState) { t.Partitions[1].File, t.Partitions[1].EmptyAt = 6, 0 }, "SkipTruncate"},
		"new file, altered column": {func(t *tableState) { t.Partitions[0].File, t.Columns[0].Version = 6, "70" }, "SkipAlter"},
		"altered column":           {func(t *tableState) { t.Columns[0].Version = "70" }, ""},
		"attached again":           {func(t *tableState) { t.Partitions[0].Link = "70/" }, "dropped or detached"},
		"created":                  {func(t *tableState) { added(t).Created = true }, ""},
		"created and rewritten":    {func(t *tableState) { p := added(t); p.Created, p.File = true, 8 }, "SkipTruncate"},
		"attached":                 {func(t *tableState) { added(t) }, "was attached"},
		"attached empty":           {func(t *tableState) { added(t).EmptyAt = 200 }, ""},
		"foreign":                  {func(t *tableState) { added(t).Kind = "f" }, "foreign table"},
		"key reindexed":            {func(t *tableState) { t.Key.File = 6 }, ""},
		"key widened":              {func(t *tableState) { t.Key.Constraint = 6 }, ""},
		"key dropped":              {func(t *tableState) { t.Key = primaryKey{} }, "primary key"},
		"unread column replaced":   {func(t *tableState) { t.Columns[1].Num = 3 }, ""},
		"names exchanged":          {func(t *tableState) { t.Columns[0].Name, t.Columns[1].Name = "note", "id" }, "replaced by another column"},
	} {
		for _, skip := range []bool{false, true} {
			fields, now, warnings := []string{"id"}, ordersState(), 0
			b := newBaseline(`"orders"`, now, fields)
			c.change(now)
			err := b.advance(now, fields, &policy{skipAlter: skip, skipTruncate: skip, warn: func(string) { warnings++ }})
			switch {
			case c.want == "" && (err != nil || warnings > 0):
				t.Errorf("%s: %d warnings, and the error %v", name, warnings, err)
			case c.want != "" && (err == nil && (!skip || warnings == 0) || err != nil && !strings.Contains(err.Error(), c.want)):
				t.Errorf("%s, skip %t: %d warnings, and the error %v, want %q", name, skip, warnings, err, c.want)
			case err == nil:
				if err := b.advance(now, fields, &policy{}); err != nil {
					t.Errorf("%s: the baseline has not advanced: %v", name, err)
				}
			}
		}
	}
}

func TestXIDSnapshot(t *testing.T) {
	// The transaction ids wrap around within the snapshot.
	s, err := parseXIDSnapshot("4294967290:4294967300:4294967290,4294967299")
	if err != nil {
		t.Fatal(err)
	}
	for xid, want := range map[uint32]bool{4294967289: true, 4294967290: false, 4294967291: true, 3: false, 4: false, 100: false} {
		if s.includes(xid) != want {
			t.Errorf("transaction %d: want %t", xid, want)
		}
	}
	for _, text := range []string{"", "1", "1:x:"} {
		if _, err := parseXIDSnapshot(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestCheckSlotOwner(t *testing.T) {
	s, existing := &source{slot: "s"}, slot{There: true, Local: true, Confirmed: 500}
	for _, c := range []struct {
		found   slot
		owners  []string
		created uint64
		want    string
	}{
		{slot{}, []string{`"other"`}, 0, ""},
		{existing, []string{`"own"`}, 0, ""},
		{existing, nil, 500, ""},
		{existing, nil, 400, "no record shows"},
		{existing, []string{`"own"`, `"other"`}, 500, `belongs to job "other"`},
		{slot{There: true}, []string{`"own"`}, 0, "not a pgoutput slot of this database"},
	} {
		err := s.checkOwner(&c.found, c.owners, flow.JobID("own"), c.created)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestSnapshotRaceIsRetried(t *testing.T) {
	const message = "cannot build an initial slot snapshot as oldest safe xid 920 follows snapshot's xmin 919"
	if !isSnapshotRace(&pgconn.PgError{Code: "XX000", Message: message}) || isSnapshotRace(&pgconn.PgError{Code: "XX000", Message: "other"}) {
		t.Error("only the race is to be retried")
	}
}
