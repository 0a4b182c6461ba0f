//go:build integration

package iceberg

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/collect/scantest"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// python runs testdata/tables.py over the libraries that scripts/lake/python has installed.
func python(t *testing.T, args ...string) []byte {
	t.Helper()
	path := os.Getenv("WEIR_LAKE")
	if path == "" {
		t.Fatal("WEIR_LAKE is to name the Python that scripts/lake/python prints; make integration sets it")
	}
	cmd := exec.CommandContext(t.Context(), path, append([]string{"-W", "ignore", "testdata/tables.py"}, args...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	no(t, err)
	return out
}

// agree wants the rides of all readers.
func agree(t *testing.T, ours operator.Source[ride], want []ride, args ...string) {
	t.Helper()
	got, err := read(t, ours)
	no(t, err)
	if !slices.EqualFunc(got, want, same) {
		t.Errorf("%q: here are read %v", args, numbers(got))
	}
	all := make([][]any, len(want))
	for i, r := range want {
		all[i] = []any{r.N, r.City, r.At.Unix(), r.Tip}
	}
	wanted, err := json.Marshal(all)
	no(t, err)
	var theirs map[string][][]any
	no(t, json.Unmarshal(python(t, args...), &theirs))
	for name, rows := range theirs {
		again, err := json.Marshal(rows)
		no(t, err)
		if string(again) != string(wanted) {
			t.Errorf("%s reads %s\nand not %s", name, again, wanted)
		}
	}
}

// TestOthers has pyiceberg and DuckDB read what was written here, and reads what pyiceberg writes.
func TestOthers(t *testing.T) {
	for _, by := range [][]Partition{nil, {Identity("city")}, {Day("at"), Bucket("n", 3), Truncate("city", 2)}} {
		location := t.TempDir()
		j := &sinktest.Job[ride]{Name: "job", Subtasks: 2}
		no(t, j.Start(t.Context(), Sink[ride](location, PartitionBy(by...), MergeFiles(2))))
		write(t, j, 0, 60, 10)
		j.Stop()
		agree(t, Source[ride](location), rides(60), "read", location)
	}
	location := t.TempDir()
	python(t, "write", location)
	for _, table := range []string{"plain", "parted", "old"} {
		agree(t, Source[ride](filepath.Join(location, table)), rides(60), "read", filepath.Join(location, table))
		scantest.Check(t, openProvider(t, filepath.Join(location, table)), scantest.Options{Rounds: 60})
	}
}

// TestOthersChanges has DuckDB leave out the rows that were deleted by their values.
func TestOthersChanges(t *testing.T) {
	for _, by := range [][]Partition{nil, {Bucket("n", 3)}} {
		location := t.TempDir()
		agree(t, changed(t, location, by), changedRides(), "scan", location)
	}
}

func changed(t *testing.T, name string, by []Partition, opts ...CatalogOption) operator.Source[ride] {
	sinks, sources := []SinkOption{Key("n"), PartitionBy(by...), MergeFiles(2)}, []SourceOption{}
	for _, o := range opts {
		sinks, sources = append(sinks, o), append(sources, o)
	}
	j := &sinktest.Job[flow.Change[ride]]{Name: "job"}
	no(t, j.Start(t.Context(), ChangeSink[ride](name, sinks...)))
	defer j.Stop()
	for epoch := range 3 {
		for i := range 20 {
			switch c := (flow.Change[ride]{Row: rideOf(i), Kind: flow.UpdatedTo}); {
			case epoch == 1 && i%4 == 0:
				c.Kind = flow.Deleted
				no(t, j.Write(c))
			case epoch != 1 && (epoch == 0 || i%8 == 0):
				no(t, j.Write(c))
			}
		}
		_, err := j.End(t.Context())
		no(t, err)
	}
	return Source[ride](name, sources...)
}

func changedRides() []ride {
	return slices.DeleteFunc(rides(20), func(r ride) bool { return r.N%8 == 4 })
}

// TestCatalog shares tables with others by Iceberg's own REST catalog.
func TestCatalog(t *testing.T) {
	url := os.Getenv("WEIR_CATALOG")
	if url == "" {
		t.Fatal("WEIR_CATALOG is to name the REST catalog that scripts/lake/catalog starts; make integration sets it")
	}
	space := fmt.Sprint("test", time.Now().UnixNano())
	resp, err := http.Post(url+"/v1/namespaces", "application/json", strings.NewReader(fmt.Sprintf(`{"namespace":[%q]}`, space)))
	no(t, err)
	no(t, resp.Body.Close())
	for i, by := range [][]Partition{nil, {Identity("city"), Day("at")}} {
		name := fmt.Sprintf("%s.rides%d", space, i)
		j := &sinktest.Job[ride]{Name: "job", Subtasks: 2}
		no(t, j.Start(t.Context(), Sink[ride](name, REST(url), PartitionBy(by...))))
		write(t, j, 0, 20, 10)
		agree(t, Source[ride](name, REST(url)), rides(20), "read", url, name)
		python(t, "append", url, name)
		write(t, j, 25, 30, 5)
		no(t, j.Start(t.Context(), Sink[ride](name, REST(url), ExpireAfter(time.Millisecond), MergeFiles(2))))
		write(t, j, 30, 35, 5)
		j.Stop()
		agree(t, Source[ride](name, REST(url)), rides(35), "read", url, name)
		python(t, "delete", url, name)
		left := slices.DeleteFunc(rides(35), func(r ride) bool { return r.N%10 == 3 })
		agree(t, Source[ride](name, REST(url)), left, "read", url, name)
	}
	name := space + ".changes"
	agree(t, changed(t, name, nil, REST(url)), changedRides(), "scan", url, name)
}
