package iceberg

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/flow"
)

// TestMerge: small files become one, deleted rows and what deletes them go, and old files are removed with their snapshots.
func TestMerge(t *testing.T) {
	location := t.TempDir()
	j := &sinktest.Job[flow.Change[ride]]{Name: "job"}
	no(t, j.Start(t.Context(), ChangeSink[ride](location, Key("n"), MergeFiles(5), ExpireAfter(time.Nanosecond))))
	for i := range 21 {
		no(t, j.Write(flow.Change[ride]{Row: rideOf(i)}))
		if i%2 == 1 {
			no(t, j.Write(flow.Change[ride]{Row: rideOf(i - 1), Kind: flow.Deleted}))
		}
		_, err := j.End(t.Context())
		no(t, err)
	}
	j.Stop()
	got, err := read(t, Source[ride](location))
	no(t, err)
	want := slices.DeleteFunc(rides(21), func(r ride) bool { return r.N%2 == 0 && r.N < 20 })
	if !slices.EqualFunc(got, want, same) {
		t.Errorf("%v, and not %v", numbers(got), numbers(want))
	}
	lt := load(t, location)
	list, err := lt.manifests(t.Context(), lt.current())
	no(t, err)
	files := map[int32]int{}
	for i := range list {
		no(t, lt.entries(t.Context(), &list[i], func(e *entry) error {
			if e.Status != deleted {
				files[e.File.Content]++
			}
			return nil
		}))
	}
	if files[rows] > 6 || files[equals] > 6 {
		t.Errorf("%d files with rows, %d with deleted ones", files[rows], files[equals])
	}
	if n := lt.current().Summary["total-data-files"]; n != strconv.Itoa(files[rows]) {
		t.Errorf("the summary says that there are %s files, not %d", n, files[rows])
	}
	there, err := lt.List(t.Context(), location+"/data", "")
	no(t, err)
	if len(there) > 20 {
		t.Errorf("%d files are left in the folder", len(there))
	}
}

// TestChoose: a partition has many files that are too large for one, and another one has few.
func TestChoose(t *testing.T) {
	m := &merging{c: &committer{w: &writing{merge: 20}}, least: map[string]int64{}}
	groups := map[string][]grouped{}
	for i := range int64(30) {
		f := grouped{entry: entry{Sequence: &i, File: dataFile{Path: fmt.Sprint(i), Size: smallFile - 1}}}
		groups["many"] = append(groups["many"], f)
		if i < 19 {
			groups["few"] = append(groups["few"], f)
		}
	}
	m.choose(groups)
	if n := len(groups["many"]); len(groups) != 1 || n != mostMerged/smallFile || m.least["many"] != int64(n) || m.least["few"] != 0 {
		t.Errorf("%d groups, %d files, and the oldest left are %v", len(groups), n, m.least)
	}
}

// TestMergeAfter: a snapshot of merged files says where what follows it begins, as those before it may expire.
func TestMergeAfter(t *testing.T) {
	type message struct {
		Partition int32 `parquet:"partition"`
		Offset    int64 `parquet:"offset"`
	}
	location := t.TempDir()
	j := &sinktest.Job[message]{Name: "job"}
	no(t, j.Start(t.Context(), Sink[message](location, After("partition", "offset"), MergeFiles(2))))
	defer j.Stop()
	for i := range int64(3) {
		no(t, j.Write(message{1, i}))
		_, err := j.End(t.Context())
		no(t, err)
	}
	if s := load(t, location).current().Summary; s["operation"] != "replace" || s[afterSummary] != `{"1":"3"}` {
		t.Errorf("%v", s)
	}
}
