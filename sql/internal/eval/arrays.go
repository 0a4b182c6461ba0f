package eval

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

func arrayOf(texts []string) string {
	all := make([]table.Element, len(texts))
	for i, s := range texts {
		all[i].Text = s
	}
	return table.ArrayText(all)
}

// elementOf is the value of row i as an element.
func elementOf(t table.Type, v *table.Vector, i int) table.Element {
	if v.Null(i) {
		return table.Element{Null: true}
	}
	return table.Element{Text: v.ElementText(t, i)}
}

func init() {
	special["pack"] = pack
	special["array"] = func(e *logical.Call, sent bool) (Program, error) {
		return several(e, sent, func(all []*table.Vector, to *table.Vector, i, _ int) error {
			elements := make([]table.Element, len(all))
			for j, v := range all {
				elements[j] = elementOf(e.Args[j].Type(), v, i)
			}
			to.Texts[i] = table.ArrayText(elements)
			return nil
		})
	}
	for _, name := range []string{"array_append", "array_prepend", "array_cat", "array_remove", "array_replace", "array_position", "array_positions"} {
		special[name] = changed
	}
	special["string_to_array"] = func(e *logical.Call, sent bool) (Program, error) {
		return several(e, sent, func(a []*table.Vector, to *table.Vector, i, n int) error {
			if a[0].Null(i) {
				to.SetNull(i, n)
				return nil
			}
			s := a[0].Texts[i]
			parts := strings.Split(s, "") // where nothing parts them all characters are elements
			if !a[1].Null(i) {
				parts = Split(s, a[1].Texts[i])
			}
			all := make([]table.Element, len(parts))
			for j, s := range parts {
				if all[j].Text = s; len(a) > 2 && !a[2].Null(i) && s == a[2].Texts[i] {
					all[j] = table.Element{Null: true}
				}
			}
			to.Texts[i] = table.ArrayText(all)
			return nil
		})
	}
	special["array_to_string"] = func(e *logical.Call, sent bool) (Program, error) {
		return several(e, sent, func(a []*table.Vector, to *table.Vector, i, n int) error {
			if a[0].Null(i) || a[1].Null(i) {
				to.SetNull(i, n)
				return nil
			}
			all, err := table.Elements(a[0].Texts[i])
			var parts []string
			for _, e := range all {
				switch {
				case !e.Null:
					parts = append(parts, e.Text)
				case len(a) > 2 && !a[2].Null(i):
					parts = append(parts, a[2].Texts[i])
				}
			}
			to.Texts[i] = strings.Join(parts, a[1].Texts[i])
			return err
		})
	}
}

// pack makes one value of several: see [packs].
func pack(e *logical.Call, sent bool) (Program, error) {
	var types []table.Type
	for _, a := range e.Args {
		types = append(types, a.Type())
	}
	return several(e, sent, func(all []*table.Vector, to *table.Vector, i, _ int) error {
		to.Texts[i] = string(rowenc.AppendRow(nil, types, all, i))
		return nil
	})
}

// changed are the functions for which NULL is an element like others, and an array that is NULL has none.
func changed(e *logical.Call, sent bool) (Program, error) {
	return several(e, sent, func(a []*table.Vector, to *table.Vector, i, n int) error {
		var arrays [][]table.Element
		var elements []table.Element
		null := true
		for j, v := range a {
			t := e.Args[j].Type()
			if t.Kind != table.Array {
				elements = append(elements, elementOf(t, v, i))
				continue
			}
			var all []table.Element
			if !v.Null(i) {
				var err error
				if all, err = table.Elements(v.Texts[i]); err != nil {
					return err
				}
				null = false
			}
			arrays = append(arrays, all)
		}
		array := arrays[0]
		switch e.Name {
		case "array_append":
			array, null = append(array, elements[0]), false
		case "array_prepend":
			array, null = append(elements, array...), false
		case "array_cat":
			array = append(array, arrays[1]...)
		case "array_remove":
			array = slices.DeleteFunc(array, func(x table.Element) bool { return x == elements[0] })
		case "array_replace":
			for j, x := range array {
				if x == elements[0] {
					array[j] = elements[1]
				}
			}
		case "array_position":
			at := slices.Index(array, elements[0])
			if null || at < 0 {
				to.SetNull(i, n)
				return nil
			}
			to.Integers[i] = int64(at) + 1
			return nil
		case "array_positions":
			var places []table.Element
			for j, x := range array {
				if x == elements[0] {
					places = append(places, table.Element{Text: fmt.Sprint(j + 1)})
				}
			}
			array = places
		}
		if null {
			to.SetNull(i, n)
			return nil
		}
		to.Texts[i] = table.ArrayText(array)
		return nil
	})
}

// arrayOrder compares arrays by the first elements that differ. NULL is greater than all others, and an array than its beginning.
func arrayOrder(t table.Type) Comparator {
	compare := ComparatorOf(t)
	return func(a *table.Vector, i int, b *table.Vector, j int) int {
		x, xs, _ := rowenc.ElementVector(t, a.Texts[i]) // they were read before
		y, ys, _ := rowenc.ElementVector(t, b.Texts[j])
		for k := range min(len(xs), len(ys)) {
			c := 0
			switch xn, yn := x.Null(k), y.Null(k); {
			case xn && yn:
			case xn:
				c = 1
			case yn:
				c = -1
			default:
				c = compare(&x, k, &y, k)
			}
			if c != 0 {
				return c
			}
		}
		return len(xs) - len(ys)
	}
}

// ofArray are the functions of an array that is not NULL.
func ofArray(e *logical.Call) rowFunc {
	switch e.Name {
	case "any =", "any <>", "any <", "any <=", "any >", "any >=", "all =", "all <>", "all <", "all <=", "all >", "all >=":
		return quantified(e)
	case "element", "slice":
		return func(a []*table.Vector, to *table.Vector, i int) error {
			all, err := table.Elements(a[0].Texts[i])
			if err != nil {
				return err
			}
			at := a[1].Integers[i]
			if e.Name == "slice" {
				from := min(max(at, 1), int64(len(all))+1) - 1
				to.Texts[i] = table.ArrayText(all[from:max(from, min(a[2].Integers[i], int64(len(all))))])
				return nil
			}
			if at < 1 || at > int64(len(all)) || all[at-1].Null {
				absent(to, i)
				return nil
			}
			return to.SetText(e.DataType, i, all[at-1].Text)
		}
	case "array_length", "array_upper", "array_lower", "array_ndims":
		return func(a []*table.Vector, to *table.Vector, i int) error {
			all, err := table.Elements(a[0].Texts[i])
			if to.Integers[i] = int64(len(all)); e.Name == "array_lower" || e.Name == "array_ndims" {
				to.Integers[i] = 1
			}
			if (len(a) > 1 || e.Name == "array_ndims") && (len(all) == 0 || len(a) > 1 && a[1].Integers[i] != 1) {
				absent(to, i)
			}
			return err
		}
	case "trim_array":
		return func(a []*table.Vector, to *table.Vector, i int) error {
			all, err := table.Elements(a[0].Texts[i])
			if n := a[1].Integers[i]; err == nil && (n < 0 || n > int64(len(all))) {
				return fmt.Errorf("there are no %d elements to leave out", n)
			}
			if err == nil {
				to.Texts[i] = table.ArrayText(all[:len(all)-int(a[1].Integers[i])])
			}
			return err
		}
	case "array_distinct", "array_sort", "array_reverse", "array_min", "array_max", "array_sum", "array_contains", "contains", "overlaps":
		return ofElements(e)
	}
	return nil
}

// ofElements are the functions that compare elements, or compute with them.
func ofElements(e *logical.Call) rowFunc {
	t := *e.Args[0].Type().Element
	compare, store := ComparatorOf(t), t.Kind.Store()
	sum := AggregateOf(&logical.AggregateCall{Place: e.Place, Name: "sum", Arg: &logical.Column{DataType: t}, DataType: e.DataType})
	return func(a []*table.Vector, to *table.Vector, i int) error {
		v, all, err := rowenc.ElementVector(t, a[0].Texts[i])
		if err != nil {
			return err
		}
		order := func(x, y int) int {
			switch xn, yn := v.Null(x), v.Null(y); {
			case xn && yn:
				return 0
			case xn:
				return 1
			case yn:
				return -1
			}
			return compare(&v, x, &v, y)
		}
		places := make([]int, len(all))
		for j := range places {
			places[j] = j
		}
		switch e.Name {
		case "array_reverse":
			slices.Reverse(all)
		case "array_sort":
			slices.SortStableFunc(places, order)
			sorted := make([]table.Element, len(all))
			for j, at := range places {
				sorted[j] = all[at]
			}
			all = sorted
		case "array_distinct":
			var once []table.Element
			for _, x := range all {
				if !slices.Contains(once, x) {
					once = append(once, x)
				}
			}
			all = once
		case "array_min", "array_max":
			places = slices.DeleteFunc(places, func(j int) bool { return v.Null(j) })
			if len(places) == 0 {
				absent(to, i)
				return nil
			}
			best := slices.MinFunc(places, order)
			if e.Name == "array_max" {
				best = slices.MaxFunc(places, order)
			}
			Copy(store, to, i, &v, best)
			return nil
		case "array_sum":
			var p Partial
			for _, j := range places {
				if !v.Null(j) {
					if err := sum.Add(&p, &v, j); err != nil {
						return err
					}
				}
			}
			if err := sum.Finish(&p, to, i); err != nil || p.Rows > 0 {
				return err
			}
			absent(to, i)
			return nil
		case "array_contains":
			to.Bools[i] = slices.Contains(all, elementOf(t, a[1], i))
			return nil
		default: // contains and overlaps
			others, err := table.Elements(a[1].Texts[i])
			found := 0
			for _, x := range others {
				if !x.Null && slices.Contains(all, x) {
					found++
				}
			}
			to.Bools[i] = found == len(others) || e.Name == "overlaps" && found > 0
			if e.Name == "overlaps" && found == 0 {
				to.Bools[i] = false
			}
			return err
		}
		to.Texts[i] = table.ArrayText(all)
		return nil
	}
}

// quantified is x = ANY (array), and others such as x < ALL (array).
func quantified(e *logical.Call) rowFunc {
	every := strings.HasPrefix(e.Name, "all ")
	t := *e.Args[1].Type().Element
	compare, is := ComparatorOf(t), meets[e.Name[4:]]
	return func(a []*table.Vector, to *table.Vector, i int) error {
		v, all, err := rowenc.ElementVector(t, a[1].Texts[i])
		null := false
		for j := range all {
			switch {
			case v.Null(j):
				null = true
			case is(compare(a[0], i, &v, j)) != every:
				to.Bools[i] = !every
				return err
			}
		}
		if to.Bools[i] = every; null {
			absent(to, i)
		}
		return err
	}
}
