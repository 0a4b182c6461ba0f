//go:build integration

package lakemodel

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"
)

// engine is the process of testdata/engine.py, which all seeds share.
type engine struct {
	mu        sync.Mutex
	requests  *json.Encoder
	responses *json.Decoder
}

func startEngine(t *testing.T) *engine {
	cmd := exec.Command(requireEnv(t, "WEIR_LAKE"), "-B", "-W", "ignore", "testdata/engine.py")
	cmd.Stderr = os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(in.Close(), cmd.Wait()); err != nil {
			t.Errorf("the other engine: %v", err)
		}
	})
	return &engine{requests: json.NewEncoder(in), responses: json.NewDecoder(out)}
}

func requireEnv(t *testing.T, name string) string {
	value := os.Getenv(name)
	if value == "" {
		t.Fatalf("%s is not set; make integration sets it", name)
	}
	return value
}

type request struct {
	Directory, Method string
	Args              []any
	// Operation requests a description of the table before and after the call, and a retry after a conflict.
	Operation bool
}

type response struct {
	Result        json.RawMessage
	Before, After description
	Skipped       bool
	Error         string
}

// description is what the other engine sees of a table's metadata.
type description struct {
	// Settings has everything that only the table's owner may change.
	Settings string
	// Head is the current snapshot or version.
	Head int64
	// Parents has the parent of each Iceberg snapshot, and Keep the number of snapshots that each reference retains.
	Parents map[int64]int64
	Keep    []struct{ Head, Count int64 }

	// A job needs the name of the third column, whether the second is a bigint, and the partition columns of a Delta table.
	V           string
	Wide        bool
	PartitionBy string
}

// lostSnapshots returns the snapshots of an earlier description that are gone although they must be retained. Unless a
// job expires snapshots, all must.
func (d *description) lostSnapshots(earlier *description, expires bool) (lost []int64) {
	required := map[int64]bool{}
	for _, ref := range d.Keep {
		for id, n := ref.Head, ref.Count; id != 0 && n > 0; id, n = d.Parents[id], n-1 {
			required[id] = true
		}
	}
	for id := range earlier.Parents {
		if _, present := d.Parents[id]; !present && (!expires || required[id]) {
			lost = append(lost, id)
		}
	}
	return lost
}

func (e *engine) call(q request) (r response, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.requests.Encode(q); err != nil {
		return r, err
	}
	if err := e.responses.Decode(&r); err != nil {
		return r, fmt.Errorf("reading the response of the other engine: %w", err)
	}
	if r.Error != "" {
		return r, fmt.Errorf("the other engine fails in %s: %s", q.Method, r.Error)
	}
	return r, nil
}
