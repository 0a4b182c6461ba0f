package parquet

import (
	"bytes"
	"testing"
)

// TestKey: values that are equal have one key, however a file holds them, and others have another.
func TestKey(t *testing.T) {
	wide := []int64{-3, 0, 3, 1 << 20}
	narrow := make([]int32, len(wide))
	fixed := make([]string, len(wide))
	for i, n := range wide {
		narrow[i] = int32(n)
		fixed[i] = string([]byte{byte(n >> 63), byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)})
	}
	for _, same := range [][]struct {
		Schema
		Values
	}{
		{{Schema{Physical: Int64}, Values{Slices: Slices{Int64s: wide}}}, {Schema{Physical: Int32}, Values{Slices: Slices{Int32s: narrow}}}},
		{
			{Schema{Physical: Int64, Meaning: Decimal}, Values{Slices: Slices{Int64s: wide}}}, {Schema{Physical: Int32, Meaning: Decimal}, Values{Slices: Slices{Int32s: narrow}}},
			{Schema{Physical: Fixed, Length: 5, Meaning: Decimal}, Values{Slices: Slices{Texts: fixed}}},
			{Schema{Physical: Fixed, Length: 5, Meaning: Decimal}, Values{At: []uint32{0, 1, 2, 3}, Slices: Slices{Texts: fixed}}},
		},
	} {
		seen := map[string]int{string(AppendKey(nil, nil, nil, 0)): -1}
		for row := range wide {
			first := AppendKey(nil, &same[0].Schema, &same[0].Values, row)
			if other, ok := seen[string(first)]; ok {
				t.Errorf("%v: %d has the key of %d", same[0].Schema, row, other)
			}
			seen[string(first)] = row
			for _, s := range same[1:] {
				if key := AppendKey(nil, &s.Schema, &s.Values, row); !bytes.Equal(key, first) {
					t.Errorf("%d as %v has the key %x, and not %x", wide[row], s.Schema, key, first)
				}
			}
		}
	}
}

// TestIDs writes ids of columns, and finds their names by them.
func TestIDs(t *testing.T) {
	var b bytes.Buffer
	w, err := NewWriter(&b, []Schema{{Name: "a", Physical: Int32, ID: 7}, {Name: "b", Physical: Int32, ID: 3}}, Snappy, "test")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range w.Columns {
		if err := c.Int32(1); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	f, err := ReadFooter(bytes.NewReader(b.Bytes()), int64(b.Len()))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		view *View
		want [2]string
	}{
		{nil, [2]string{"a", "b"}},
		{&View{}, [2]string{"a", "b"}},
		{&View{Columns: map[int32]string{3: "a", 8: "b"}}, [2]string{"", "a"}},
	} {
		if names, err := c.view.Named(f); err != nil || [2]string(names) != c.want {
			t.Errorf("%+v: %q: %v", c.view, names, err)
		}
	}
	f.Columns[0].ID, f.Columns[1].ID = 0, 0
	if names, err := (&View{Columns: map[int32]string{3: "a"}}).Named(f); err == nil {
		t.Errorf("without ids they are %q", names)
	}
	if names, err := (&View{Columns: map[int32]string{3: "a"}, Names: map[string]string{"b": "a"}}).Named(f); err != nil || names[1] != "a" || names[0] != "" {
		t.Errorf("by other names they are %q: %v", names, err)
	}
}
