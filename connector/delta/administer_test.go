//go:build integration

package delta

import (
	"encoding/json"
	"errors"
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/table"
)

// TestAdministeredTables appends past a Delta checkpoint to tables that deltalake creates and maintains, and has
// deltalake and DuckDB read them.
func TestAdministeredTables(t *testing.T) {
	const script = "testdata/administer.py"
	root, n := t.TempDir(), table.Column{Name: "n", Type: table.Int64.Of(), Optional: true}
	runScript(t, script, "prepare", root)
	insert := func(j *sinktest.Job[connector.Row], row ...connector.Value) error {
		no(t, j.Write(row))
		_, err := j.End(t.Context())
		return err
	}
	jobs, want := map[string]*sinktest.Job[connector.Row]{}, map[string][]int64{}
	for _, name := range []string{"cleanup", "change_feed", "deletion_vectors", "no_features", "no_statistics", "retention", "constraint"} {
		jobs[name], want[name] = &sinktest.Job[connector.Row]{Name: "job"}, upTo(12)
		defer jobs[name].Stop()
		no(t, rowSink(t, jobs[name], filepath.Join(root, name), "", n))
		no(t, insert(jobs[name], connector.Value{Integer: 1}))
	}
	runScript(t, script, "maintain", root)
	err := insert(jobs["constraint"], connector.Value{Integer: 7})
	if !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), "CHECK constraint small (n < 5)") {
		t.Errorf("a row that violates a constraint: %v", err)
	}
	delete(jobs, "constraint")
	want["constraint"], want["cleanup"] = upTo(2), append(upTo(12), 100, 101, 102)
	for name, j := range jobs {
		for _, v := range upTo(12)[2:] {
			no(t, insert(j, connector.Value{Integer: v}))
		}
		o := newOwner(t, filepath.Join(root, name))
		if last, err := o.lastCheckpoint(t.Context()); err != nil || last != 10 {
			t.Errorf("%s has its last checkpoint at version %d: %v", name, last, err)
		}
	}

	noon, j := time.Date(2026, 5, 6, 12, 0, 0, 0, time.UTC), &sinktest.Job[connector.Row]{Name: "job"}
	defer j.Stop()
	times := newOwner(t, filepath.Join(root, "times"))
	no(t, rowSink(t, j, times.location, "instant, day", n, table.Column{Name: "instant", Type: table.Instant.Of()},
		table.Column{Name: "day", Type: table.Timestamp.Of()}, table.Column{Name: "local", Type: table.Timestamp.Of()}))
	at := connector.Value{Integer: noon.UnixMicro()}
	no(t, insert(j, connector.Value{}, at, at, at))
	want["times"] = upTo(1)
	values := pairs{"instant": new("2026-05-06T12:00:00.000000Z"), "day": new("2026-05-06 12:00:00.000000")}
	if diff := cmp.Diff(values, times.latest().ordered()[0].PartitionValues); diff != "" {
		t.Errorf("the partition values differ: %s", diff)
	}

	columns := append([]table.Column{n}, boundedColumns...)
	filters := &sinktest.Job[connector.Row]{Name: "job"}
	defer filters.Stop()
	no(t, rowSink(t, filters, filepath.Join(root, "filters"), "", columns...))
	for i, x := range []float64{1.5, math.Inf(1)} {
		no(t, insert(filters, append(connector.Row{{Integer: int64(i)}}, boundedRow(x, "-12345678901234567890.5")...)...))
	}
	want["filters"] = upTo(2)

	var got map[string][]int64
	no(t, json.Unmarshal(runScript(t, script, "check", root), &got))
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
