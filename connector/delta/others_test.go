//go:build integration

package delta

import (
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/weirflow/weir/connector/collect/scantest"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/flow"
)

func python(t *testing.T, do, location string) []byte {
	t.Helper()
	return runScript(t, "testdata/tables.py", do, location)
}

// runScript runs a Python script with the libraries that scripts/lake/python has installed.
func runScript(t *testing.T, script, do, location string) []byte {
	t.Helper()
	path := os.Getenv("WEIR_LAKE")
	if path == "" {
		t.Fatal("WEIR_LAKE is to name the Python that scripts/lake/python prints; make integration sets it")
	}
	cmd := exec.CommandContext(t.Context(), path, "-W", "ignore", script, do, location)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	no(t, err)
	return out
}

// TestOthers has deltalake and DuckDB read what was written here, and reads what deltalake writes, one after the other in one table.
func TestOthers(t *testing.T) {
	for _, parted := range []bool{false, true} {
		location := t.TempDir()
		var opts []SinkOption
		if parted {
			opts = append(opts, PartitionBy("city"))
		}
		j := &sinktest.Job[ride]{Name: "job", Subtasks: 2}
		no(t, j.Start(t.Context(), Sink[ride](location, opts...)))
		write(t, j, 0, 60, 5)
		others(t, location, 60)
		python(t, "change", location)
		others(t, location, 65)
		write(t, j, 65, 80, 5)
		j.Stop()
		others(t, location, 80)
	}
	location := t.TempDir()
	python(t, "write", location)
	others(t, location, 60)
	scantest.Check(t, openProvider(t, location), scantest.Options{Rounds: 60})
	j := &sinktest.Job[ride]{Name: "job"}
	no(t, j.Start(t.Context(), Sink[ride](location, PartitionBy("city"))))
	write(t, j, 60, 70, 5)
	j.Stop()
	others(t, location, 70)
}

// TestOthersReadUpserts has deltalake and DuckDB read tables in which rows were superseded and deleted.
func TestOthersReadUpserts(t *testing.T) {
	for name, opts := range map[string][]SinkOption{
		"vectors":       nil,
		"mapped":        {Property(mappingProperty, "name"), PartitionBy("city")},
		"copy-on-write": {Property(vectorsProperty, "false"), PartitionBy("city"), MergeFiles(2)},
	} {
		t.Run(name, func(t *testing.T) {
			location, j := t.TempDir(), &sinktest.Job[flow.Change[ride]]{Name: "job"}
			defer j.Stop()
			no(t, j.Start(t.Context(), ChangeSink[ride](location, append(opts, Key("n"))...)))
			commit := func(kind flow.ChangeKind, rides ...ride) {
				for _, r := range rides {
					no(t, j.Write(flow.Change[ride]{Kind: kind, Row: r}))
				}
				_, err := j.End(t.Context())
				no(t, err)
			}
			var first []ride
			for n := range 64 {
				first = append(first, rideOf(n))
				if n < 3 {
					first[n].City = "Oslo"
				}
			}
			commit(flow.UpdatedTo, first...)
			commit(flow.UpdatedTo, rideOf(1), rideOf(2))
			commit(flow.Deleted, first[60:]...)
			others(t, location, 60)
		})
	}
}

// others wants the first n rides of all readers.
func others(t *testing.T, location string, n int) {
	t.Helper()
	ours, err := read(t, Source[ride](location))
	no(t, err)
	if !slices.Equal(numbers(ours), upTo(n)) {
		t.Errorf("%d rows are read here: %v", n, numbers(ours))
	}
	want := make([][]any, n)
	for i := range want {
		r := rideOf(i)
		want[i] = []any{r.N, r.City, r.At.Unix(), r.Tip}
		if i < len(ours) && (ours[i].City != r.City || !ours[i].At.Equal(r.At)) {
			t.Errorf("row %d is %+v", i, ours[i])
		}
	}
	wanted, err := json.Marshal(want)
	no(t, err)
	var theirs map[string]json.RawMessage
	no(t, json.Unmarshal(python(t, "read", location), &theirs))
	for name, rows := range theirs {
		var got [][]any
		no(t, json.Unmarshal(rows, &got))
		again, err := json.Marshal(got)
		no(t, err)
		if string(again) != string(wanted) {
			t.Errorf("%s reads %s\nand not %s", name, again, wanted)
		}
	}
}
