package zset

import (
	"encoding/hex"
	"errors"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirflow/weir/table"
)

var types = []table.Type{table.Int32.Of(), table.Text.Of(), table.Int32.Of()}

// rowOf returns a row whose last column is NULL.
func rowOf(key int64, text string) *table.Chunk {
	return &table.Chunk{Rows: 1, Columns: []table.Vector{{Integers: []int64{key}}, {Texts: []string{text}}, {Nulls: []bool{true}, Integers: []int64{0}}}}
}

type mapStore map[string]string

func (m mapStore) Set(key, value []byte) { m[string(key)] = string(value) }
func (m mapStore) Delete(key []byte)     { delete(m, string(key)) }

func (m mapStore) get(key []byte) ([]byte, bool, error) {
	value, ok := m[string(key)]
	return []byte(value), ok, nil
}

func (m mapStore) apply(t *testing.T, l *Layout, b *Buffer) error {
	changes, err := b.Seal(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer changes.Close()
	u, err := l.Check(changes, []byte("p"), m.get)
	if err != nil {
		return err
	}
	return u.Write(m)
}

// The last round exceeds the memory of a buffer and of its changes.
func TestUpdatesAgreeWithModel(t *testing.T) {
	for _, unique := range []bool{true, false} {
		l, random := &Layout{Types: types, Key: []int{0}, Unique: unique}, rand.New(rand.NewPCG(1, 1))
		stored, model, b := mapStore{}, map[int64]string{}, NewBuffer(l, t.TempDir())
		for round := range 200 {
			changes, keys, width := random.IntN(10), int64(6), 1
			if round == 199 {
				changes, keys, width = 6000, 4000, 8000
			}
			for range changes {
				key := random.Int64N(keys) - 2
				if old, ok := model[key]; ok {
					_ = b.AddRow(t.Context(), rowOf(key, old), 0, -1)
				}
				delete(model, key)
				if random.IntN(4) > 0 {
					model[key] = strings.Repeat(string(rune('a'+random.IntN(3))), width)
					_ = b.AddRow(t.Context(), rowOf(key, model[key]), 0, 1)
				}
			}
			if err := stored.apply(t, l, b); err != nil {
				t.Fatal(err)
			}
			got, decoder := map[int64]string{}, NewDecoder(types, []int{2, 1, 0})
			for key, value := range stored {
				row, count := l.Stored([]byte(key), []byte(value))
				decoder.Add(row, false)
				c := decoder.Take()
				got[c.Columns[2].Integers[0]] = c.Columns[1].Texts[0]
				if count != 1 || !c.Columns[0].Null(0) {
					t.Fatalf("the row %q has the count %d", row, count)
				}
			}
			if len(stored) != len(model) || !maps.Equal(got, model) {
				t.Fatalf("round %d: the store has %d rows, which are not the model's %d", round, len(stored), len(model))
			}
		}
	}
}

func TestViolations(t *testing.T) {
	for _, c := range []struct {
		unique, missing bool
		changes         map[string]int64
	}{
		{true, false, map[string]int64{"new": 1}},
		{true, false, map[string]int64{"old": -1, "a": 1, "z": 1}},
		{true, true, map[string]int64{"old": -2}},
		{false, true, map[string]int64{"other": -1}},
	} {
		l := &Layout{Types: types, Key: []int{0}, Unique: c.unique}
		stored, b := mapStore{}, NewBuffer(l, "")
		_ = b.AddRow(t.Context(), rowOf(1, "old"), 0, 1)
		_ = stored.apply(t, l, b)
		for text, weight := range c.changes {
			_ = b.AddRow(t.Context(), rowOf(1, text), 0, weight)
		}
		if v, ok := errors.AsType[*Violation](stored.apply(t, l, b)); !ok || v.Missing != c.missing {
			t.Errorf("%v: got %v", c, v)
		}
	}
}

// docs/format/database.md specifies these bytes.
func TestStoredForm(t *testing.T) {
	l := &Layout{Types: types, Key: []int{0}}
	stored, b := mapStore{}, NewBuffer(l, "")
	_ = b.AddRow(t.Context(), rowOf(5, "a"), 0, 3)
	if key, _ := hex.DecodeString("70" + "8105" + "010a010161"); stored.apply(t, l, b) != nil || stored[string(key)] != "\x03\x05" {
		t.Errorf("got %x", stored)
	}
	if got := hex.EncodeToString(Entry{Weight: -1, Row: "row"}.Append(nil)); got != "010003726f77" {
		t.Errorf("got %s", got)
	}
}

func TestStoredReference(t *testing.T) {
	stored := (&Part{Kind: InFile, Rows: 2, Size: -3, Data: "at"}).Append(nil)
	p := DecodePart(string(stored))
	if got := hex.EncodeToString(stored); got != "000104056174" || p.Kind != InFile || p.Rows != 2 || p.Size != -3 || p.Data != "at" {
		t.Errorf("a reference is stored as %s, and read as %+v", got, p)
	}
}
