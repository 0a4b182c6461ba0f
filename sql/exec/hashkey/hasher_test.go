package hashkey_test

import (
	"math/rand/v2"
	"testing"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/hashkey"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// In every encoding, values have equal hashes and compare as equal exactly if their encoded keys are equal.
func TestHashAndDiffer(t *testing.T) {
	const n = 100
	r := rand.New(rand.NewPCG(1, 2))
	rows := eval.AllRows(n)
	for _, kind := range optest.Kinds {
		types := []table.Type{kind.Of()}
		h := hashkey.NewHasher(types)
		encodings := vectortest.NewEncoder(r)
		hashOf := map[string]uint64{}
		keyOf := map[uint64]string{}
		var previous table.Vector
		var previousKeys [n]string
		for round := range 60 {
			flat := optest.RandomVector(r, types[0], n)
			for i := range flat.Numbers {
				flat.Numbers[i] = vector.Number([]int64{0, 1, 10, -10, -100}[r.IntN(5)], int32(round/2%3))
			}
			v := encodings.Chunk(&table.Chunk{Rows: n, Columns: []table.Vector{flat}}).Columns[0]
			differs := make([]bool, n)
			if round > 0 {
				h.Differ(0, &v, rows, &previous, differs)
			}
			for i, hash := range h.Hash([]*table.Vector{&v}, rows, nil) {
				key := string(rowenc.AppendKeys(nil, types, []*table.Vector{&flat}, i))
				if known, ok := hashOf[key]; ok && known != hash || !ok && keyOf[hash] != "" {
					t.Fatalf("%s: the key %q has the hash %x, like %q, and had %x", kind, key, hash, keyOf[hash], known)
				}
				if round > 0 && !v.Null(i) && !previous.Null(i) && differs[i] != (key != previousKeys[i]) {
					t.Fatalf("%s: Differ reports %v for %q and %q", kind, differs[i], key, previousKeys[i])
				}
				hashOf[key] = hash
				keyOf[hash] = key
				previousKeys[i] = key
			}
			previous = v
		}
	}
}
