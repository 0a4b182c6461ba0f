package function

import "github.com/weirflow/weir/table"

// operators returns the operators, and the other calls that the binder makes and that SQL cannot name.
func operators() (all []Function) {
	add := func(f Function, names ...string) {
		for _, f.Name = range names {
			f.Class = Operator
			all = append(all, f)
		}
	}
	// Package eval evaluates these itself.
	add(Function{CalledOnNull: true}, "and", "or", "in")
	add(Function{CalledOnNull: true, Result: NotNull}, "is null", "is distinct from", "is not distinct from")

	add(Function{Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
		to.Bools[i] = !a[0].Bools[i]
		return nil
	}}, "not")
	for op := range Meets {
		add(Function{}, op) // Package eval evaluates it.
		add(Function{Result: Nullable, Revision: emptyArrays, New: infallible(quantified)}, "any "+op, "all "+op)
	}
	add(Function{New: infallible(arithmetic)}, "+", "-", "%", "^")
	add(Function{Revision: fractionsOfMonths, New: infallible(arithmetic)}, "*", "/")
	add(Function{New: byResultType}, "negative")
	add(Function{New: infallible(func(e *Call) Kernel { return bitwise(e.Name, e.DataType.Kind) })}, "&", "|", "#", "<<", ">>")
	add(Function{Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
		to.Integers[i] = ^a[0].Integers[i]
		return nil
	}}, "inverse")
	add(Function{New: infallible(castOf)}, "cast")
	add(Function{New: infallible(concat)}, "||")
	add(Function{Kernel: concatJSON}, "jsonb concat")
	add(Function{New: infallible(shiftInZone)}, AddInZone, SubtractInZone)
	add(Function{New: infallible(hourInZone)}, HourInZone)
	add(Function{New: infallible(jsonInZone)}, JSONInZone)
	add(Function{New: castInZone(false)}, "cast in zone")
	add(Function{Result: Nullable, New: castInZone(true)}, "try cast in zone")
	for _, order := range dateOrders {
		add(Function{New: castToTime(order, false)}, TimeCast("cast", order))
		add(Function{Result: Nullable, New: castToTime(order, true)}, TimeCast("try cast", order))
	}
	add(Function{New: like}, "like", "ilike")
	add(Function{New: similar}, "similar")
	add(Function{Result: Nullable, Revision: scalarsAsArrays, New: infallible(func(e *Call) Kernel {
		return jsonMember(e.Name == "->>", e.Args[1].Type().Kind == table.Text, e.Revised)
	})}, "->", "->>")
	add(Function{Result: Nullable, New: infallible(func(e *Call) Kernel { return jsonPath(e.Name == "#>>") })}, "#>", "#>>")
	add(Function{Kernel: hasKey}, "?")
	add(Function{Revision: elementsByValue, New: infallible(containment)}, "contains", "overlaps")
	add(Function{CalledOnNull: true, Result: NotNull, New: construct}, "array")
	add(Function{Result: Nullable, New: infallible(subscript)}, "element")
	add(Function{New: infallible(subscript)}, "slice")
	add(Function{CalledOnNull: true, Result: NotNull, Expands: true, New: pack}, "pack")
	add(Function{CalledOnNull: true, New: scalarSubqueryValue}, "single")
	add(Function{Result: Nullable, New: infallible(tryCast)}, "try cast")
	add(Function{Result: Nullable, New: field}, "field")
	add(Function{Result: Nullable, New: infallible(fromJSON)}, "from json")
	add(Function{CalledOnNull: true, Result: NotNull, New: infallible(object)}, "object")
	add(Function{Result: Nullable, New: canonical}, Canonical)
	add(Function{Result: Nullable, New: rowField}, RowField)
	add(Function{Result: Nullable, New: mapValue}, MapValue)
	add(Function{New: nameFields}, NameFields)
	add(Function{Result: Nullable, New: regexpKernel}, "substring from")
	return all
}

func arithmetic(e *Call) Kernel {
	numeric := func(t table.Type) bool { return t.Kind >= table.Int16 && t.Kind <= table.Decimal }
	if numeric(e.Args[0].Type()) && numeric(e.DataType) {
		return numberArithmetic(e)
	}
	return timeArithmetic(e)
}

func containment(e *Call) Kernel {
	if e.Args[0].Type().Kind == table.JSON {
		return contains
	}
	return ofElements(e)
}
