package delta

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/weirflow/weir/connector/internal/lake"
)

func TestParseRetention(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{"interval 30 days": 30 * day, " INTERVAL 1 Week": 7 * day, "0 seconds": 0,
		"2 days 12 hours": 60 * time.Hour, "": forever, "1 month": forever, "interval": forever, "-1 day": forever, "7": forever,
		"99999999 weeks": forever} {
		if got := parseRetention(text); got != want {
			t.Errorf("%q is %v, want %v", text, got, want)
		}
	}
}

func TestListing(t *testing.T) {
	var entries []lake.Entry
	for _, name := range []string{"01.json", "01.crc", "01.checkpoint.0000000001.0000000002.parquet", "01.checkpoint.parquet", "02.json",
		"02.checkpoint.0000000001.0000000002.parquet", "02.checkpoint.0000000001.0000000003.parquet", "03.json.tmp",
		"03.00000000000000000004.compacted.json", "00.checkpoint.0000000001.0000000001.parquet"} {
		entries = append(entries, lake.Entry{Name: strings.Repeat("0", 18) + name})
	}
	all := newListing(entries)
	if all.latest() != 2 || all.checkpointFor(2) != 1 || len(all.checkpoints[1]) != 1 || all.checkpointFor(0) != 0 {
		t.Errorf("the listing is %+v", all)
	}
}

func TestParseActions(t *testing.T) {
	for line, want := range map[string]string{
		`{"add":{"path":"a","baseRowId":null,"future":null,"partitionValues":{"x":"1"}}}`: "",
		`{"add":{"path":"a","future":1}}`:                                                 "add.future",
		`{"remove":{"deletionVector":{"future":1}}}`:                                      "remove.deletionVector.future",
		`{"remove":{"stats":"{}","tags":{},"future":null}}`:                               "",
		`{"future":{}}`:                   "future",
		`{"commitInfo":{"anything":1}}`:   "",
		`{"add":{"future":1,"size":"1"}}`: "error",
		`{"add":`:                         "error",
		`]`:                               "error",
	} {
		actions, err := parseActions([]byte("{}\n" + line + "\n{}"))
		if (err != nil) != (want == "error") || err == nil && (len(actions) != 3 || actions[1].unknown != want) {
			t.Errorf("%s gives %+v, %v; want %q", line, actions, err, want)
		}
	}
}

func TestCheckpointRetainsActions(t *testing.T) {
	o := newOwner(t, t.TempDir())
	o.insert(0, 1)
	o.alter(func(m *metaData) { m.Name, m.Description, m.Format.Options = new("n"), new("d"), pairs{"k": new("v")} })
	const shared = `"partitionValues":{"p":null},"size":0,"baseRowId":0,"defaultRowCommitVersion":2,` +
		`"deletionVector":{"storageType":"u","pathOrInlineDv":"x","offset":0,"sizeInBytes":1,"cardinality":2,"maxRowIndex":3}`
	o.commit(`{"protocol":{"minReaderVersion":3,"minWriterVersion":7,"readerFeatures":[],"writerFeatures":["domainMetadata"]}}`,
		`{"domainMetadata":{"domain":"a","configuration":"{}","removed":false}}`, `{"txn":{"appId":"a","version":3}}`,
		`{"add":{"path":"a","stats":"{}","tags":{"k":"v"},"clusteringProvider":"c",`+shared+`}}`,
		fmt.Sprintf(`{"remove":{"path":"b","deletionTimestamp":%d,"extendedFileMetadata":true,%s}}`, time.Now().UnixMilli(), shared))
	want := o.latest()
	for path, f := range want.files {
		f.DataChange = false
		want.files[path] = f
	}
	o.cleanUp()
	got := o.latest()
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(state{}, header{}, position{}, add{}, remove{}, fileKey{})); diff != "" {
		t.Error(diff)
	}
}

func TestCheckpointRetainsTombstones(t *testing.T) {
	for retention, want := range map[string][]string{"": {"1"}, "interval 30 days": {"1", "10"}, "1 hour": nil, "?": {"1", "10", "40"}} {
		o := newOwner(t, t.TempDir())
		o.insert(0, 1)
		o.set("delta.deletedFileRetentionDuration", retention)
		for _, days := range []int{1, 10, 40} {
			o.commit(fmt.Sprintf(`{"remove":{"path":"%d","deletionTimestamp":%d}}`, days, time.Now().AddDate(0, 0, -days).UnixMilli()))
		}
		o.cleanUp()
		var got []string
		for key := range maps.Keys(o.latest().tombstones) {
			got = append(got, key.path)
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("a retention of %q leaves the tombstones that are %q days old, want %q", retention, got, want)
		}
	}
}

func TestWhenCheckpointsAreWritten(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*owner)
		want   int
	}{
		"interval":       {func(o *owner) { o.set("comment", "none") }, 2},
		"unknown action": {func(o *owner) { o.commit(`{"future":{"a":1}}`) }, 0},
		"struct":         {func(o *owner) { o.set("delta.checkpoint.writeStatsAsStruct", "true") }, 0},
		"no JSON":        {func(o *owner) { o.set("delta.checkpoint.writeStatsAsJson", "false") }, 0},
	} {
		o := newOwner(t, t.TempDir())
		o.insert(0, 1)
		o.set("delta.checkpointInterval", "3")
		c.change(o)
		o.insert(1, 5)
		got, err := filepath.Glob(o.entry("*.checkpoint.parquet"))
		if _, hint := os.Stat(o.entry(lastCheckpointName)); err != nil || len(got) != c.want || (hint == nil) != (c.want > 0) {
			t.Errorf("%s: the checkpoints are %q, want %d: %v, %v", name, got, c.want, err, hint)
		}
	}
}
