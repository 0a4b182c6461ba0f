package pgcatalog

import (
	"strings"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// function is the definition of a system function.
type function struct {
	// signatures are the overloads, as in "oid ?int8 → text; text → setof text". A question mark makes an argument optional.
	signatures string
	// calledOnNull passes NULL arguments to compute. Otherwise they give NULL.
	calledOnNull bool
	// immutable indicates that compute does not use its snapshot.
	immutable bool
	// changesSession is that of [logical.Function].
	changesSession bool
	// compute returns a value for [put].
	compute func(*Snapshot, arguments) (any, error)
}

// arguments are those of one call.
type arguments struct {
	vectors []*table.Vector
	types   []table.Column
	row     int
}

func (a arguments) count() int          { return len(a.vectors) }
func (a arguments) given(i int) bool    { return i < a.count() && !a.vectors[i].Null(a.row) }
func (a arguments) isText(i int) bool   { return a.types[i].Type.Kind == table.Text }
func (a arguments) text(i int) string   { return a.vectors[i].Texts[a.row] }
func (a arguments) integer(i int) int64 { return a.vectors[i].Integers[a.row] }

// flag returns an optional boolean argument, whose default is false.
func (a arguments) flag(i int) bool { return a.given(i) && a.vectors[i].Bools[a.row] }

func lookupFunction(name string) (f function, ok bool) {
	for _, group := range []map[string]function{sessionFunctions, objectFunctions, identifierFunctions} {
		if f, ok = group[name]; ok {
			break
		}
	}
	return f, ok
}

// Function returns the system function with a name, or nil.
func (s *Snapshot) Function(name string) *logical.Function {
	if f, ok := lookupFunction(name); ok {
		return f.bind(s, name)
	}
	return nil
}

// HasFunction reports whether a system function exists.
func HasFunction(name string) bool {
	_, ok := lookupFunction(name)
	return ok
}

// JobFunction returns a system function, which must exist, for a job that outlives its statement. It is unavailable unless it is immutable.
func JobFunction(name string) *logical.Function {
	if f, _ := lookupFunction(name); f.immutable {
		return f.bind(nil, name)
	}
	return &logical.Function{Name: name, Unavailable: "depends on the session or the catalog, so a materialized view or a sink cannot use it"}
}

func (f function) bind(s *Snapshot, name string) *logical.Function {
	var all []*logical.Function
	for signature := range strings.SplitSeq(f.signatures, ";") {
		parameters, result, _ := strings.Cut(signature, "→")
		result, set := strings.CutPrefix(strings.TrimSpace(result), "setof ")
		returns := table.Column{Type: typeNamed(result + choose(set, "[]", "")), Optional: true}
		var args []table.Column
		for _, word := range strings.Fields(parameters) {
			args = append(args, table.Column{Type: typeNamed(strings.TrimPrefix(word, "?")), Optional: f.calledOnNull})
		}
		for n := len(args) - strings.Count(parameters, "?"); n <= len(args); n++ {
			overload := eval.NewRowFunction(name, args[:n], returns, func(vectors []*table.Vector, to *table.Vector, i, rows int) error {
				for _, v := range vectors {
					if v.Null(i) && !f.calledOnNull {
						to.SetNull(i, rows)
						return nil
					}
				}
				value, err := f.compute(s, arguments{vectors, args, i})
				if err == nil {
					put(to, i, rows, value)
				}
				return err
			})
			overload.ReturnsSet, overload.ChangesSession = set, f.changesSession
			all = append(all, overload)
		}
	}
	all[0].Overloads = all[1:]
	return all[0]
}

func constant(signatures string, value any) function {
	return function{signatures: signatures, compute: func(*Snapshot, arguments) (any, error) { return value, nil }}
}

func immutable(signatures string, f func(arguments) any) function {
	return function{signatures: signatures, immutable: true, compute: func(_ *Snapshot, a arguments) (any, error) { return f(a), nil }}
}

func ofSession(signatures string, f func(*Snapshot, arguments) any) function {
	return function{signatures: signatures, compute: func(s *Snapshot, a arguments) (any, error) { return f(s, a), nil }}
}

func ofModel(signatures string, f func(*model, arguments) (any, error)) function {
	return function{signatures: signatures, compute: func(s *Snapshot, a arguments) (any, error) {
		m, err := s.model()
		if err != nil {
			return nil, err
		}
		return f(m, a)
	}}
}

// ofRelation defines a function whose first argument is the OID of a relation. It is NULL if there is none.
func ofRelation(signatures string, f func(*model, *relation, arguments) any) function {
	return ofModel(signatures, func(m *model, a arguments) (value any, _ error) {
		if r := m.byOID[a.integer(0)]; r != nil {
			value = f(m, r, a)
		}
		return value, nil
	})
}
