package iceberg

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/collect/sinktest"
)

// history builds metadata from snapshots such as "3<2", whose parent is 2. The last one is current. A snapshot's id is
// also its sequence number and its time in seconds.
func history(text string) *metadata {
	m := &metadata{Refs: map[string]ref{}, Properties: map[string]string{}}
	for word := range strings.FieldsSeq(text) {
		var id, parent int64
		n, _ := fmt.Sscanf(word, "%d<%d", &id, &parent)
		s := snapshot{ID: id, Sequence: id, Time: 1000 * id}
		if n == 2 {
			s.Parent = &parent
		}
		m.Snapshots, m.CurrentSnapshot = append(m.Snapshots, s), &id
		m.Refs[mainBranch] = ref{Snapshot: id, Type: "branch"}
	}
	return m
}

func TestSince(t *testing.T) {
	for _, c := range []struct {
		history  string
		sequence int64 // of snapshot 2, if known
		want     lineage
		later    int
	}{
		{"1 2<1", 2, ancestor, 0},
		{"1 2<1 3<2 4<3", 2, ancestor, 2},
		{"3<2 4<3", 0, ancestor, 2},
		{"2<1 1", 2, rolledBack, 0},
		{"1 2<1 3<1", 0, rolledBack, 0},
		{"1 3<1", 2, rolledBack, 0},
		{"3<1", 2, rolledBack, 0},
		{"1 2<1 3", 2, rolledBack, 0},
		{"", 2, rolledBack, 0},
		{"4<3 5<4", 2, expiredGap, 2},
		{"2<1 4<3", 2, expiredGap, 1},
		{"3", 2, expiredGap, 1},
		{"3<4 4<3", 2, rolledBack, 0},
	} {
		if later, got := history(c.history).since(2, c.sequence); got != c.want || len(later) != c.later {
			t.Errorf("%q: got %d with %d snapshots, want %d with %d", c.history, got, len(later), c.want, c.later)
		}
	}
}

func TestExpirable(t *testing.T) {
	onMain := func(edit func(*ref)) func(*metadata) {
		return func(m *metadata) {
			r := m.Refs[mainBranch]
			edit(&r)
			m.Refs[mainBranch] = r
		}
	}
	for name, c := range map[string]struct {
		edit func(*metadata)
		want []int64
	}{
		"by age":           {func(*metadata) {}, []int64{1, 2, 3, 4}},
		"gc.enabled":       {func(m *metadata) { m.Properties[gcEnabled] = "False" }, nil},
		"table's count":    {func(m *metadata) { m.Properties[minSnapshots] = "4" }, []int64{1, 3}},
		"table's age":      {func(m *metadata) { m.Properties[maxAge] = "3500" }, []int64{1, 2}},
		"table's age, low": {func(m *metadata) { m.Properties[maxAge] = "1" }, []int64{1, 2, 3, 4}},
		"main's count":     {onMain(func(r *ref) { r.MinSnapshots = new(3) }), []int64{1, 2, 3}},
		"main's age":       {onMain(func(r *ref) { r.MaxAge = new(int64(4500)) }), []int64{1, 3}},
		"tag":              {func(m *metadata) { m.Refs["r"] = ref{Snapshot: 3, Type: "tag"} }, []int64{1, 2, 4}},
		"branch":           {func(m *metadata) { m.Refs["r"] = ref{Snapshot: 3, Type: "branch"} }, []int64{4}},
	} {
		m := history("1 2<1 3<2 4<2 5<4 6<5")
		c.edit(m)
		if got := m.expirable(1500*time.Millisecond, time.Unix(6, 0)); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
	long := "1"
	for id := 2; id <= 33; id++ {
		long += fmt.Sprintf(" %d<%d", id, id-1)
	}
	for now, want := range map[int64]int{33: 0, 34: 3} {
		if got := history(long).expirable(30*time.Second, time.Unix(now, 0)); len(got) != want {
			t.Errorf("at %d s, %v expire; want a batch of %d", now, got, want)
		}
	}
}

func TestBind(t *testing.T) {
	s := &schema{Fields: []column{{ID: 1, Name: "id"}, {ID: 2, Name: "value"}, {ID: 3, Name: "v"}}}
	for _, c := range []struct {
		names          string
		previous, want fieldIDs
	}{
		{"ID v none", nil, fieldIDs{"ID": 1, "v": 3}},
		{"V v", nil, fieldIDs{"v": 3}},
		{"v", fieldIDs{"v": 2}, fieldIDs{"v": 2}},
		{"v value", fieldIDs{"v": 2, "value": 3}, fieldIDs{"v": 2, "value": 3}},
		{"v value", fieldIDs{"v": 2}, fieldIDs{"v": 3, "value": 2}},
		{"old value", fieldIDs{"old": 2}, fieldIDs{"value": 2}},
		{"v gone", fieldIDs{"v": 8, "gone": 9}, fieldIDs{"v": 3, "gone": 9}},
		{"v w", fieldIDs{"v": 8, "w": 3}, fieldIDs{"v": 8, "w": 3}},
	} {
		if got := bind(s, strings.Fields(c.names), c.previous); !maps.Equal(got, c.want) {
			t.Errorf("%q after %v: got %v, want %v", c.names, c.previous, got, c.want)
		}
	}
}

// TestPartitionKeys includes keys that splits stored before their columns were promoted.
func TestPartitionKeys(t *testing.T) {
	for _, c := range []struct{ typ, stored, value string }{
		{"int", "0/4:" + littleInt(-7), littleInt(-7)},
		{"long", "0/4:" + littleInt(-7), littleLong(-7)},
		{"double", "0/4:\x00\x00\xc0\x3f", "\x00\x00\x00\x00\x00\x00\xf8\x3f"},
		{"decimal(20, 2)", "0/4:-3/2", "\xff\xff\xff\x6a"},
		{"string", "0/4:/-:/", "/-:/"},
	} {
		lt := &lakeTable{metadata: &metadata{Schemas: []schema{{Fields: []column{{ID: 1, Type: quoted(c.typ)}}}},
			Specs: []spec{{Fields: []partition{{Source: 1, Transform: identity}}}}}}
		_, types, values, err := lt.parseKey(c.stored)
		no(t, err)
		if got, want := values.key(0, types), (tuple{&c.value}).key(0, types); got != want {
			t.Errorf("%s: the key %q becomes %q, want %q", c.typ, c.stored, got, want)
		}
		if _, _, _, err := lt.parseKey(c.stored[:len(c.stored)-1]); err == nil {
			t.Errorf("%s: a truncated key is accepted", c.typ)
		}
	}
	for _, text := range []string{"0.00", "1.27", "1.28", "-1.28", "-1.29", "327.68"} {
		n, _ := new(big.Rat).SetString(text)
		if got := textOf("decimal(9,2)", decimalValue("decimal(9,2)", n)); got != text {
			t.Errorf("%s becomes %s", text, got)
		}
	}
}

// commitManifests commits a snapshot without a summary of its files, whose manifests are derived from the current ones.
func commitManifests(t *testing.T, c catalog, operation string, derive func([]manifest) []manifest) {
	t.Helper()
	lt, err := c.load(t.Context())
	no(t, err)
	list, err := lt.manifests(t.Context(), lt.current())
	no(t, err)
	s := &snapshot{ID: 1000 + lt.LastSequence, Parent: lt.CurrentSnapshot, Sequence: lt.LastSequence + 1, Time: time.Now().UnixMilli(),
		Summary: map[string]string{"operation": operation}}
	no(t, (&manifests{t: lt, s: s, ctx: t.Context()}).list(derive(list), s.Parent))
	_, err = c.commit(t.Context(), lt, &change{snapshot: s})
	no(t, err)
}

// editMetadata adds a version of the metadata to a table without a catalog.
func editMetadata(t *testing.T, location string, edit func(*metadata)) {
	t.Helper()
	lt := load(t, location)
	edit(lt.metadata)
	data, err := json.Marshal(lt.metadata)
	no(t, err)
	no(t, os.WriteFile(location+"/metadata/"+numbered(lt.version+1), data, 0o666))
}

func TestFollowMaintenance(t *testing.T) {
	location := t.TempDir()
	j := &sinktest.Job[ride]{Name: "job"}
	defer j.Stop()
	no(t, j.Start(t.Context(), Sink[ride](location, MergeFiles(2))))
	f := follow(t, Source[ride](location, Follow(time.Second)))
	wantRides := func(want ...int64) {
		t.Helper()
		got, err := f.poll()
		if !slices.Equal(slices.Sorted(slices.Values(numbers(got))), want) || err != nil {
			t.Fatalf("the new rows are %v (%v), want %v", numbers(got), err, want)
		}
	}
	write(t, j, 0, 3, 1)
	wantRides(0, 1, 2)
	editMetadata(t, location, func(m *metadata) {
		if m.current().operation() != "replace" {
			t.Fatal("the latest snapshot is not a compaction")
		}
		m.CurrentSnapshot = m.current().Parent
		m.Refs[mainBranch] = ref{Snapshot: *m.CurrentSnapshot, Type: "branch"}
	})
	wantRides()
	no(t, j.Start(t.Context(), Sink[ride](location)))
	write(t, j, 3, 4, 1)
	wantRides(3)
	write(t, j, 4, 5, 1)
	editMetadata(t, location, func(m *metadata) { // as pyiceberg expires snapshots
		m.Snapshots = []snapshot{*m.current()}
		m.Snapshots[0].Parent = nil
	})
	wantRides(4)
	c := &folder{at: location}
	commitManifests(t, c, "overwrite", func(list []manifest) []manifest { return list })
	wantRides()
	commitManifests(t, c, "delete", func(list []manifest) []manifest { return list[1:] })
	wantStop(t, f.discover(), "deletes or replaces rows")
}

// TestResumeWithoutFieldIDs resumes a sink from a savepoint and a source from a position that has only a snapshot id.
func TestResumeWithoutFieldIDs(t *testing.T) {
	location := t.TempDir()
	j := &sinktest.Job[ride]{Name: "job"}
	defer j.Stop()
	no(t, j.Start(t.Context(), Sink[ride](location)))
	write(t, j, 0, 1, 1)
	source := Source[ride](location, Follow(time.Second))
	f := follow(t, source)
	no(t, f.discover())
	f.e.(*enumerator).finder.found = found{Begun: true, ID: load(t, location).CurrentSnapshot}
	f.pending = nil
	f.restart(source)
	rename(t, location, 3, "gift")
	j.Total, j.Prepared = nil, nil
	no(t, j.Start(t.Context(), Sink[ride](location, AddColumns())))
	write(t, j, 2, 3, 1)
	if got, err := f.poll(); err != nil || len(got) != 1 || !same(got[0], rideOf(2)) {
		t.Errorf("the new rows are %+v: %v", got, err)
	}
	other := &sinktest.Job[ride]{Name: "other"}
	defer other.Stop()
	wantStop(t, other.Start(t.Context(), Sink[ride](location, AddColumns())), `"tip", because it was renamed to "gift"`)
}

// TestRecreatedDirectory replaces a table by one with as many versions, after the committer has loaded it.
func TestRecreatedDirectory(t *testing.T) {
	location := t.TempDir()
	create := func() {
		no(t, os.RemoveAll(location))
		j := &sinktest.Job[ride]{Name: "job"}
		defer j.Stop()
		no(t, j.Start(t.Context(), Sink[ride](location)))
		write(t, j, 0, 1, 1)
	}
	create()
	c := &folder{at: location}
	lt, err := c.load(t.Context())
	no(t, err)
	create()
	if _, err := c.commit(t.Context(), lt, &change{set: map[string]string{"a": "b"}}); err != errRace {
		t.Errorf("the commit to the old table returns %v", err)
	}
}

func TestManifestMergeDisabled(t *testing.T) {
	location := edited(t, func(m map[string]any) { m["properties"] = map[string]string{"commit.manifest-merge.enabled": "false"} })
	lt := load(t, location)
	list, err := lt.manifests(t.Context(), lt.current())
	no(t, err)
	got, err := (&manifests{t: lt, s: lt.current(), ctx: t.Context()}).merge(slices.Repeat(list, many))
	if err != nil || len(got) != many*len(list) {
		t.Errorf("%d of %d manifests are left: %v", len(got), many*len(list), err)
	}
}

func TestUnreadableTables(t *testing.T) {
	type object = map[string]any
	nested := edited(t, func(m object) {
		m["schemas"].([]any)[0].(object)["fields"] = []object{{"id": 9, "name": "tags", "type": object{"type": "list"}}}
	})
	_, err := selectAll(t, define(map[string]string{"path": nested}, ""))
	wantStop(t, failed(err), `["tags"] all have types`)

	location := edited(t, func(object) {})
	c := &folder{at: location}
	commitManifests(t, c, "append", func(list []manifest) []manifest {
		list[0].Length -= 5
		return list
	})
	_, err = read(t, Source[ride](location))
	wantStop(t, err, "bytes, but its manifest list records")

	location = edited(t, func(object) {})
	lt := load(t, location)
	vector := entry{File: dataFile{Content: positions, Path: "vector.puffin", Format: "PUFFIN"}}
	m, err := (&manifests{t: lt, s: lt.current(), ctx: t.Context()}).write(ofDeletes, 0, []entry{vector})
	no(t, err)
	commitManifests(t, &folder{at: location}, "delete", func(list []manifest) []manifest { return append(list, m) })
	_, err = read(t, Source[ride](location))
	wantStop(t, err, "lacks the data file or the range of a deletion vector")
}
