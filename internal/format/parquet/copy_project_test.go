package parquet

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func number(f *Field, last *int32) {
	*last++
	f.ID = *last
	for i := range f.Fields {
		number(&f.Fields[i], last)
	}
}

// evolve returns a later version of a field, and the conversion of its JSON values.
func evolve(r *rand.Rand, f Field, last *int32) (Field, func(any) any) {
	if f.Fields = slices.Clone(f.Fields); f.Fields == nil {
		if f.Physical == Int32 && r.IntN(2) == 0 {
			f.Physical = Int64
		}
		return f, func(v any) any { return v }
	}
	if f.isCollection() {
		parts := slices.Clone(f.Fields[0].Fields)
		var convert func(any) any
		parts[len(parts)-1], convert = evolve(r, parts[len(parts)-1], last)
		f.Fields[0].Fields = parts
		return f, func(v any) any {
			items, _ := v.([]any)
			for i, item := range items {
				if f.Meaning == List {
					items[i] = convert(item)
				} else {
					item.(map[string]any)["value"] = convert(item.(map[string]any)["value"])
				}
			}
			return v
		}
	}
	members := map[string]func(map[string]any) any{}
	for i, old := range f.Fields {
		name := fmt.Sprint("m", i)
		if r.IntN(3) == 0 {
			f.Fields[i] = randomType(r, old.Name, 2).field // It has the name of the dropped member, but another id.
			number(&f.Fields[i], last)
			members[old.Name] = func(map[string]any) any { return nil }
			continue
		}
		member, convert := evolve(r, old, last)
		member.Name = name
		f.Fields[i], members[name] = member, func(of map[string]any) any { return convert(of[old.Name]) }
	}
	r.Shuffle(len(f.Fields), func(i, j int) { f.Fields[i], f.Fields[j] = f.Fields[j], f.Fields[i] })
	return f, func(v any) any {
		if v == nil {
			return nil
		}
		converted := map[string]any{}
		for name, member := range members {
			converted[name] = member(v.(map[string]any))
		}
		return converted
	}
}

// project writes rows with one schema, copies some of them to another, and reads the copy.
func project(t *testing.T, from, to Field, rows []string, keep []bool) ([]any, error) {
	t.Helper()
	var file, copied bytes.Buffer
	w, err := NewNestedWriter(&file, []Field{from}, Uncompressed, "test")
	succeed(t, err)
	for i, row := range rows {
		succeed(t, w.WriteJSON([]byte(row)))
		if i == len(rows)/3 {
			succeed(t, w.Flush())
		}
	}
	succeed(t, w.Close())
	footer, err := ReadFooter(bytes.NewReader(file.Bytes()), int64(file.Len()))
	succeed(t, err)
	stored, err := footer.Field(0)
	succeed(t, err)
	w, err = NewNestedWriter(&copied, []Field{to}, Uncompressed, "test")
	succeed(t, err)
	c := footer.Projector()
	if err := c.Project(bytes.NewReader(file.Bytes()), stored, w, 0, func(from, to *Schema) bool { return from.Physical <= to.Physical }); err != nil {
		return nil, err
	}
	if err := errors.Join(c.Copy(w, keep), w.Close()); err != nil {
		return nil, err
	}
	return readJSON(copied.Bytes(), everyLeaf)
}

func TestProjectRandomSchemas(t *testing.T) {
	for seed := range uint64(200) {
		r, last := rand.New(rand.NewPCG(seed, 0)), int32(0)
		x := randomType(r, "x", 4)
		number(&x.field, &last)
		later, convert := evolve(r, x.field, &last)
		var rows []string
		var keep []bool
		var want []any
		for range 60 {
			text, err := json.Marshal(map[string]any{"x": x.value()})
			var row map[string]any
			succeed(t, errors.Join(err, json.Unmarshal(text, &row)))
			rows, keep = append(rows, string(text)), append(keep, r.IntN(3) > 0)
			if keep[len(keep)-1] {
				want = append(want, map[string]any{"x": convert(row["x"])})
			}
		}
		got, err := project(t, x.field, later, rows, keep)
		if d := cmp.Diff(want, got); err != nil || d != "" {
			t.Fatalf("seed %d: %v\n%.2000s", seed, err, d)
		}
	}
}

func TestProjectOtherLayouts(t *testing.T) {
	leaf := func(id int32, p Physical, optional bool) Field {
		return Field{Schema: Schema{Name: "a", ID: id, Physical: p, Optional: optional}}
	}
	optional, required := ListOf("x", leaf(1, Int32, true)), ListOf("x", leaf(1, Int32, false))
	twoLevels := Field{Schema: optional.Schema, Fields: []Field{{Schema: leaf(1, Int32, false).Schema, Repeated: true}}}
	for name, c := range map[string]struct {
		from, to Field
		value    string
		ok       bool
	}{
		"required to optional":       {required, optional, "[1,2]", true},
		"optional to required":       {optional, required, "[1,2]", true},
		"list with two levels":       {twoLevels, optional, "[1,2]", true},
		"null in a required element": {optional, required, "[1,null]", false},
		"narrower type":              {ListOf("x", leaf(1, Int64, true)), optional, "[1]", false},
		"list to struct":             {optional, StructOf("x", leaf(1, Int32, true)), "[1]", false},
		"no field ids":               {StructOf("x", leaf(0, Int32, true)), StructOf("x", leaf(1, Int32, true)), `{"a":1}`, false},
		"new required member":        {StructOf("x", leaf(1, Int32, true)), StructOf("x", leaf(2, Int32, false)), `{"a":1}`, false},
	} {
		rows := []string{`{"x":` + c.value + `}`, `{"x":null}`}
		got, err := project(t, c.from, c.to, rows, []bool{true, true})
		if text, _ := json.Marshal(got); c.ok && string(text) != "["+rows[0]+","+rows[1]+"]" || !c.ok && !errors.Is(err, ErrIncompatible) {
			t.Errorf("%s: got %s and the error %v", name, text, err)
		}
	}
}
