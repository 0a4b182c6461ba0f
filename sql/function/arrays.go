package function

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/format/arraytext"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

var arrayFunctions = []Function{
	{Name: "array_length", Signatures: "array ?integer → integer", Typing: OfArray, Result: Nullable, New: infallible(dimensions)},
	{Name: "cardinality", Signatures: "array → integer", Typing: OfArray, CallName: "array_length"},
	{Name: "array_upper", Signatures: "array integer → integer", Typing: OfArray, Result: Nullable, New: infallible(dimensions)},
	{Name: "array_lower", Signatures: "array integer → integer", Typing: OfArray, Result: Nullable, New: infallible(dimensions)},
	{Name: "array_ndims", Signatures: "array → integer", Typing: OfArray, Result: Nullable, New: infallible(dimensions)},
	{Name: "array_append", Signatures: "array element → array", Typing: OfArray, CalledOnNull: true, New: editArray},
	{Name: "array_prepend", Signatures: "element array → array", Typing: OfArray, CalledOnNull: true, New: editArray},
	{Name: "array_cat", Aliases: "array_concat", Signatures: "array array → array", Typing: OfArray, CalledOnNull: true, New: editArray},
	{Name: "array_remove", Signatures: "array element → array", Typing: OfArray, CalledOnNull: true,
		Revision: elementsByValue, New: editArray},
	{Name: "array_replace", Signatures: "array element element → array", Typing: OfArray, CalledOnNull: true,
		Revision: elementsByValue, New: editArray},
	{Name: "array_position", Signatures: "array element → integer", Typing: OfArray, CalledOnNull: true, Result: Nullable,
		Revision: elementsByValue, New: editArray},
	{Name: "array_positions", Signatures: "array element → integer[]", Typing: OfArray, CalledOnNull: true,
		Revision: elementsByValue, New: editArray},
	{Name: "array_to_string", Aliases: "array_join", Signatures: "array text ?text → text", Typing: OfArray, CalledOnNull: true,
		New: infallible(arrayToString)},
	{Name: "string_to_array", Signatures: "text text ?text → array", Typing: OfArray, CalledOnNull: true,
		New: infallible(stringToArray)},
	{Name: "trim_array", Signatures: "array integer → array", Typing: OfArray, Kernel: trimArray},
	{Name: "array_distinct", Signatures: "array → array", Typing: OfArray,
		Revision: elementsByValue, New: infallible(ofElements)},
	{Name: "array_sort", Signatures: "array → array", Typing: OfArray, New: infallible(ofElements)},
	{Name: "array_reverse", Signatures: "array → array", Typing: OfArray, New: infallible(ofElements)},
	{Name: "array_contains", Signatures: "array element → boolean", Typing: OfArray,
		Revision: elementsByValue, New: infallible(ofElements)},
	{Name: "array_min", Signatures: "array → element", Typing: OfArray, Result: Nullable, New: infallible(ofElements)},
	{Name: "array_max", Signatures: "array → element", Typing: OfArray, Result: Nullable, New: infallible(ofElements)},
	{Name: "array_sum", Signatures: "array → sum", Typing: OfArray, Result: Nullable, New: infallible(ofElements)},
}

func arrayToString(e *Call) Kernel {
	var b arrayBuffer
	return func(a []*table.Vector, to *table.Vector, i int) error {
		if a[0].Null(i) || a[1].Null(i) {
			setNull(to, i)
			return nil
		}
		all, err := b.read(a[0].Texts[i])
		joined := b.bytes[:0]
		separator := ""
		for _, x := range all {
			if x.Null && len(a) > 2 && !a[2].Null(i) {
				x = table.Element{Text: a[2].Texts[i]}
			}
			if !x.Null {
				joined = append(append(joined, separator...), x.Text...)
				separator = a[1].Texts[i]
			}
		}
		to.Texts[i] = b.keep(e, joined)
		return err
	}
}

func stringToArray(e *Call) Kernel {
	var b arrayBuffer
	return func(a []*table.Vector, to *table.Vector, i int) error {
		switch {
		case a[0].Null(i):
			setNull(to, i)
			return nil
		case a[1].Null(i): // Each character is an element.
			b.elements = arraytext.Reuse(b.elements)
			for _, character := range strings.Split(a[0].Texts[i], "") {
				b.elements = append(b.elements, table.Element{Text: character})
			}
		default:
			b.elements = Split(b.elements, a[0].Texts[i], a[1].Texts[i])
		}
		if len(a) > 2 && !a[2].Null(i) {
			for j, x := range b.elements {
				b.elements[j].Null = x.Text == a[2].Texts[i]
			}
		}
		to.Texts[i] = b.write(e, b.elements)
		return nil
	}
}

func trimArray(a []*table.Vector, to *table.Vector, i int) error {
	all, err := table.Elements(a[0].Texts[i])
	if n := a[1].Integers[i]; err == nil && (n < 0 || n > int64(len(all))) {
		return fmt.Errorf("cannot trim %d elements: the number must be between 0 and the length of the array", n)
	}
	if err == nil {
		to.Texts[i] = table.ArrayText(all[:len(all)-int(a[1].Integers[i])])
	}
	return err
}

// construct is ARRAY[…].
func construct(e *Call) (Kernel, error) {
	var b arrayBuffer
	elements := make([]table.Element, len(e.Args))
	return func(all []*table.Vector, to *table.Vector, i int) error {
		for j, v := range all {
			elements[j] = elementOf(e.Args[j].Type(), v, i)
		}
		to.Texts[i] = b.write(e, elements)
		return nil
	}, nil
}

// subscript is a[i] and a[from:to].
func subscript(e *Call) Kernel {
	var b arrayBuffer
	parse := ParserOf(e.DataType)
	return func(a []*table.Vector, to *table.Vector, i int) error {
		all, err := b.read(a[0].Texts[i])
		if err != nil {
			return err
		}
		at := a[1].Integers[i]
		if e.Name == "slice" {
			from := min(max(at, 1), int64(len(all))+1) - 1
			to.Texts[i] = b.write(e, all[from:max(from, min(a[2].Integers[i], int64(len(all))))])
			return nil
		}
		if at < 1 || at > int64(len(all)) || all[at-1].Null {
			setNull(to, i)
			return nil
		}
		return parse(to, i, all[at-1].Text)
	}
}

func dimensions(e *Call) Kernel {
	var b arrayBuffer
	return func(a []*table.Vector, to *table.Vector, i int) error {
		all, err := b.read(a[0].Texts[i])
		to.Integers[i] = int64(len(all))
		if e.Name == "array_lower" || e.Name == "array_ndims" {
			to.Integers[i] = 1
		}
		if (len(a) > 1 || e.Name == "array_ndims") && (len(all) == 0 || len(a) > 1 && a[1].Integers[i] != 1) {
			setNull(to, i)
		}
		return err
	}
}

// sumElements adds up the elements that are not NULL.
func sumElements(v *table.Vector, n int, from, result table.Kind, to *table.Vector, i int) (err error) {
	var exact table.Number
	inexact, found := 0.0, false
	for j := 0; j < n && err == nil; j++ {
		if v.Null(j) {
			continue
		}
		found = true
		switch from.Store() {
		case table.InFloats:
			inexact, err = floatOf("+", inexact, v.Floats[j])
		case table.InIntegers:
			exact, err = exact.Add(table.NumberOf(v.Integers[j]))
		default:
			exact, err = exact.Add(v.Numbers[j])
		}
	}
	switch {
	case !found:
		setNull(to, i)
	case result == table.Float32:
		to.Floats[i] = float64(float32(inexact))
	case result == table.Float64:
		to.Floats[i] = inexact
	case result == table.Decimal:
		to.Numbers[i] = exact
	default:
		to.Integers[i], _ = exact.Integer() // no array has enough 32-bit elements to overflow
	}
	return err
}

// elementOf returns the value of row i as an array element.
func elementOf(t table.Type, v *table.Vector, i int) table.Element {
	if v.Null(i) {
		return table.Element{Null: true}
	}
	return table.Element{Text: v.ElementText(t, i)}
}

// pack serialises its arguments into one value, for an aggregate that needs several values of each row.
func pack(e *Call) (Kernel, error) {
	var types []table.Type
	for _, a := range e.Args {
		types = append(types, a.Type())
	}
	var arena rowenc.Arena
	var row []byte
	return func(all []*table.Vector, to *table.Vector, i int) error {
		row = rowenc.AppendRow(row[:0], types, all, i)
		to.Texts[i] = arena.Copy(row)
		return nil
	}, nil
}

// elementEquality returns a function that makes a test for the elements that are not distinct from one. A test is valid
// until the next one is made. It compares texts, unless [elementsByValue] affects the call.
func elementEquality(e *Call) func(table.Element) func(table.Element) bool {
	var wanted table.Element
	test := func(x table.Element) bool { return x == wanted }
	if e.Revised {
		t := *e.Args[0].Type().Element
		compare := ComparatorOf(t)
		pair := table.NewVector(t.Kind.Store(), 2)
		test = func(x table.Element) bool {
			if x.Null || wanted.Null {
				return x.Null == wanted.Null
			}
			_ = pair.SetText(t, 0, x.Text) // Stored arrays are valid.
			_ = pair.SetText(t, 1, wanted.Text)
			return compare(&pair, 0, &pair, 1) == 0
		}
	}
	return func(x table.Element) func(table.Element) bool {
		wanted = x
		return test
	}
}

// editArray returns the kernel of a function that treats a NULL element like any other, and a NULL array as empty.
func editArray(e *Call) (Kernel, error) {
	equalTo := elementEquality(e)
	buffers := make([]arrayBuffer, len(e.Args))
	return func(a []*table.Vector, to *table.Vector, i int) error {
		arrays := make([][]table.Element, 0, 2)
		elements := make([]table.Element, 0, 2)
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
				if all, err = buffers[j].read(v.Texts[i]); err != nil {
					return err
				}
				null = false
			}
			arrays = append(arrays, all)
		}
		array := arrays[0]
		switch e.Name {
		case "array_append":
			array = append(array, elements[0])
			null = false
		case "array_prepend":
			array = append(elements, array...)
			null = false
		case "array_cat":
			array = append(array, arrays[1]...)
		case "array_remove":
			array = slices.DeleteFunc(array, equalTo(elements[0]))
		case "array_replace":
			matches := equalTo(elements[0])
			for j, x := range array {
				if matches(x) {
					array[j] = elements[1]
				}
			}
		case "array_position":
			at := slices.IndexFunc(array, equalTo(elements[0]))
			if null || at < 0 {
				setNull(to, i)
				return nil
			}
			to.Integers[i] = int64(at) + 1
			return nil
		case "array_positions":
			var places []table.Element
			matches := equalTo(elements[0])
			for j, x := range array {
				if matches(x) {
					places = append(places, table.Element{Text: fmt.Sprint(j + 1)})
				}
			}
			array = places
		}
		if null {
			setNull(to, i)
			return nil
		}
		to.Texts[i] = buffers[0].write(e, array)
		return nil
	}, nil
}

// arrayOrder compares arrays by the first elements that differ. NULL sorts last, and an array sorts after its prefix.
func arrayOrder(t table.Type) Comparator {
	compare := ComparatorOf(t)
	return func(a *table.Vector, i int, b *table.Vector, j int) int {
		x, xs, _ := rowenc.ElementVector(t, a.Texts[i]) // stored arrays are valid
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

// ofElements returns the kernel of a function that compares or adds the elements of an array.
func ofElements(e *Call) Kernel {
	t := *e.Args[0].Type().Element
	compare, store := ComparatorOf(t), t.Kind.Store()
	equalTo := elementEquality(e)
	var b, second arrayBuffer
	var places []int
	return func(a []*table.Vector, to *table.Vector, i int) error {
		v, all, err := b.readValues(&t, a[0].Texts[i])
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
			return compare(v, x, v, y)
		}
		places = arraytext.Reuse(places)
		for j := range all {
			places = append(places, j)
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
				if !slices.ContainsFunc(once, equalTo(x)) {
					once = append(once, x)
				}
			}
			all = once
		case "array_min", "array_max":
			places = slices.DeleteFunc(places, func(j int) bool { return v.Null(j) })
			if len(places) == 0 {
				setNull(to, i)
				return nil
			}
			best := slices.MinFunc(places, order)
			if e.Name == "array_max" {
				best = slices.MaxFunc(places, order)
			}
			Copy(store, to, i, v, best)
			return nil
		case "array_sum":
			return sumElements(v, len(all), t.Kind, e.DataType.Kind, to, i)
		case "array_contains":
			to.Bools[i] = slices.ContainsFunc(all, equalTo(elementOf(t, a[1], i)))
			return nil
		default: // contains and overlaps
			others, err := second.read(a[1].Texts[i])
			found := 0
			for _, x := range others {
				if !x.Null && slices.ContainsFunc(all, equalTo(x)) {
					found++
				}
			}
			to.Bools[i] = found == len(others) || e.Name == "overlaps" && found > 0
			if e.Name == "overlaps" && found == 0 {
				to.Bools[i] = false
			}
			return err
		}
		to.Texts[i] = b.write(e, all)
		return nil
	}
}

// quantified is x = ANY (array), and others such as x < ALL (array). An empty array decides the result even if x is NULL.
func quantified(e *Call) Kernel {
	every := strings.HasPrefix(e.Name, "all ")
	t := *e.Args[1].Type().Element
	compare, is := ComparatorOf(t), Meets[e.Name[4:]]
	var b arrayBuffer
	var v *table.Vector
	var all []table.Element
	var err error
	return func(a []*table.Vector, to *table.Vector, i int) error {
		if a[1].Null(i) {
			setNull(to, i)
			return nil
		}
		if constant := e.Args[1].Value; constant == nil {
			v, all, err = b.readValues(&t, a[1].Texts[i])
		} else if v == nil {
			v, all, err = b.readValues(&t, constant.Texts[0])
		}
		null := false
		for j := range all {
			switch {
			case v.Null(j) || a[0].Null(i):
				null = true
			case is(compare(a[0], i, v, j)) != every:
				to.Bools[i] = !every
				return err
			}
		}
		to.Bools[i] = every
		if null {
			setNull(to, i)
		}
		return err
	}
}
