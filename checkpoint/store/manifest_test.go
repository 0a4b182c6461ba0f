package store

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirflow/weir/checkpoint"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestDeltaRoundTrip(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	for range 500 {
		base := make([]byte, r.IntN(5000))
		letters := 1 + r.IntN(4)
		for i := range base {
			base[i] = byte(r.IntN(letters))
		}
		var data []byte
		for range r.IntN(6) {
			part := base[r.IntN(len(base)+1):]
			data = append(append(data, part[:r.IntN(len(part)+1)]...), "edit"[:r.IntN(3)]...)
		}
		got, err := applyDelta(base, newDeltaEncoder(base).encode(data))
		if err != nil || !bytes.Equal(got, data) {
			t.Fatalf("%d bytes became %d: %v", len(data), len(got), err)
		}
	}
}

// commitEdits commits manifests that each change one of 1,000 tables. It returns the last, and the bytes that they have written.
func commitEdits(t *testing.T, j *Job, checkpoints int) (m *checkpoint.Manifest, written int64) {
	t.Helper()
	attempt, _, err := j.Claim(t.Context(), 0)
	check(t, err)
	tables := make([][]byte, 1000)
	for i := range tables {
		tables[i] = fmt.Appendf(nil, `{"table":"t%d","columns":[%s]}`, i, bytes.Repeat([]byte(`{"type":"text"},`), 5))
	}
	seen := map[string]bool{}
	for i := range checkpoints {
		tables[i*37%1000] = fmt.Append(tables[i*37%1000], i)
		m = &checkpoint.Manifest{Job: "job", Attempt: uint64(attempt), Epoch: uint64(j.LastEpoch() + 1), Tasks: []checkpoint.TaskSnapshot{
			{Operators: []checkpoint.OperatorState{{Mode: checkpoint.Splits, Items: [][]byte{slices.Concat(tables...)}}}}}}
		check(t, j.Commit(t.Context(), m))
		_, err = j.collect(t.Context(), i%7 == 0)
		check(t, err)
		files := 0
		for info, err := range j.st.List(t.Context(), "") {
			check(t, err)
			if !seen[info.Key] {
				written += info.Size
			}
			seen[info.Key] = true
			files++
		}
		all, err := OpenJob(j.st, "job", JobOptions{}).List(t.Context())
		check(t, err)
		if files > 6 || !bytes.Equal(checkpoint.AppendManifest(nil, all[len(all)-1]), checkpoint.AppendManifest(nil, m)) {
			t.Fatalf("checkpoint %d differs, or leaves too many files (%d)", m.Epoch, files)
		}
	}
	return m, written
}

func TestLargePositionsAreStoredAsDeltas(t *testing.T) {
	j := OpenJob(NewMem(nil), "job", JobOptions{})
	commitEdits(t, j, 3)
	m, written := commitEdits(t, j, 200)
	if whole := int64(len(checkpoint.AppendManifest(nil, m))); written > 12*whole {
		t.Errorf("200 checkpoints of %d bytes have written %d", whole, written)
	}
	saved := NewMem(nil)
	check(t, j.Savepoint(t.Context(), saved, "", m))
	check(t, j.st.Delete(t.Context(), j.mu.claim.base.key))
	if _, err := j.Load(t.Context(), 0); !errors.Is(err, checkpoint.ErrCorrupt) || errors.Is(err, ErrNotFound) {
		t.Errorf("a missing base gives %v", err)
	}
	_, err := loadSavepoint(t.Context(), saved, "")
	check(t, err)
}

func TestUpgradedJobHasWholeManifests(t *testing.T) {
	j := OpenJob(NewMem(nil), "job", JobOptions{})
	check(t, j.log.Put(t.Context(), 1, AppendEntry(nil, &Entry{Kind: Begins, Attempt: 1})))
	commitEdits(t, j, 2)
	if j.mu.claim.base.key != "" {
		t.Error("release 0.3.0 cannot read the job's checkpoints")
	}
}
