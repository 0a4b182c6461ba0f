package function

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Function is the entry of a built-in function or operator.
type Function struct {
	// Name is the name in plans, which are stored: never change it.
	Name string
	// Aliases are further names, separated by spaces.
	Aliases string
	// CallName, if set, is the function that a call becomes in a plan.
	CallName string
	Class    Class
	Typing   Typing
	// Signatures are the overloads, separated by semicolons, as in "text integer ?integer → text". A question mark
	// makes an argument optional, and "any" accepts every type. Of the overloads that fit best, the first is chosen.
	Signatures string
	// Macros define the function in SQL, for some numbers of arguments, as in "a b: coalesce(a, b)".
	Macros []string
	// MinArgs and MaxArgs bound the number of arguments of an aggregate or window function.
	MinArgs, MaxArgs int
	// Collects marks an aggregate that needs the order of its rows or several values of each.
	Collects bool

	// CalledOnNull passes NULL arguments to the kernel. Otherwise the function is strict: a NULL argument gives NULL.
	CalledOnNull bool
	Result       Nullability
	// Volatile marks a function that can give different results for the same arguments.
	Volatile bool
	// Expands marks a function whose result can be far larger than its arguments. It is not computed during planning.
	Expands bool
	// Zone says how a call receives the session's time zone. A function whose signatures have a timestamptz must set it.
	Zone func(*Call) ZoneUse
	// PrefersInstant marks a function for which PostgreSQL converts a date to a timestamptz rather than a timestamp.
	PrefersInstant bool
	// Revision is set if the function has other results in revision 0 of the SQL semantics. It requires New.
	Revision Revision

	// Check, if set, rejects constant arguments when a query is bound.
	Check func(*Call) error
	// Kernel is the implementation, unless New makes one for each call. A function has neither if the binder replaces it,
	// or if package eval evaluates it itself.
	Kernel Kernel
	New    func(*Call) (Kernel, error)

	overloads []Signature
}

// Class says where a function may be called. It is a set, since first_value is both an aggregate and a window function.
type Class uint8

// The classes of functions.
const (
	Scalar    Class = 0
	Operator  Class = 1 << iota // SQL cannot call it by name
	Aggregate                   // also usable with OVER
	Window
	Table // set-returning
)

// Typing says how the binder finds the types of a scalar call.
type Typing uint8

// The ways to type a call.
const (
	Overloaded Typing = iota // by Signatures
	OfArray                  // by one signature, in which "array", "element" and "sum" depend on the element type
	Variadic                 // any number of arguments, cast to a common type, to text or to JSON
	Clock                    // the current time, as the result type of its signature
	Special                  // the binder rewrites the call
)

// Nullability says when the result of a function can be NULL.
type Nullability uint8

// The kinds of nullability.
const (
	NullIfAny  Nullability = iota // only if an argument is NULL
	NullIfLast                    // only if the last argument is NULL
	Nullable                      // for any arguments
	NotNull
)

// Call describes one call of a function, for making its kernel.
type Call struct {
	parse.Place
	Name     string
	Args     []Argument
	DataType table.Type
	// Revised indicates that the call has the function's [RevisedName] in its plan.
	Revised bool
	// Strings is the memory for the strings that the kernel returns. The caller may reuse it for the next vector.
	Strings *vector.Arena
}

// Argument describes an argument of a [Call].
type Argument struct {
	parse.Place
	DataType table.Type
	// Value has the one value of a constant, and is nil for any other argument.
	Value *table.Vector
}

// Type returns the argument's type.
func (a Argument) Type() table.Type { return a.DataType }

// Null reports whether the argument is the constant NULL.
func (a Argument) Null() bool { return a.Value != nil && a.Value.Null(0) }

// Kernel computes row i of the result from row i of the arguments, which are flat. Their strings may be lent, so a
// kernel must copy those that it caches.
type Kernel func(args []*table.Vector, to *table.Vector, i int) error

func infallible(f func(*Call) Kernel) func(*Call) (Kernel, error) {
	return func(c *Call) (Kernel, error) { return f(c), nil }
}

// KernelFor returns the kernel for a call, or nil if the function has none.
func (f *Function) KernelFor(c *Call) (Kernel, error) {
	if c.Strings == nil {
		c.Strings = new(vector.Arena)
	}
	if f.New != nil {
		return f.New(c)
	}
	return f.Kernel, nil
}

// Overloads returns the parsed signatures of a function, unless its typing is [OfArray].
func (f *Function) Overloads() []Signature { return f.overloads }

// registry has the functions by name and alias.
var registry = sync.OnceValue(func() map[string]*Function {
	byName := map[string]*Function{}
	for _, f := range slices.Concat(operators(), conditionalFunctions, mathFunctions, stringFunctions, binaryFunctions, regexpFunctions,
		timeFunctions, jsonFunctions, arrayFunctions, aggregateFunctions, windowFunctions, tableFunctions, dialectFunctions, numericFunctions) {
		if f.Typing != OfArray && f.Signatures != "" {
			f.overloads = parseSignatures(f.Signatures)
		}
		for _, name := range append(strings.Fields(f.Aliases), f.Name) {
			if byName[name] != nil {
				panic("function: two entries are named " + name)
			}
			byName[name] = &f
		}
		if f.Revision.Affects != nil {
			byName[f.Name+revisedSuffix] = f.revised()
		}
	}
	return byName
})

// Lookup returns the function or operator of a call in a plan, or nil.
func Lookup(name string) *Function { return registry()[name] }

// Named returns the function that SQL calls by a name, or nil.
func Named(name string) *Function {
	if f := Lookup(name); f != nil && f.Class != Operator {
		return f
	}
	return nil
}

// Is reports whether a name is that of a function of a class other than [Scalar].
func Is(name string, class Class) bool {
	f := Lookup(name)
	return f != nil && f.Class&class != 0
}

// Names returns the sorted names by which SQL can call functions.
func Names() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(registry())), func(name string) bool { return Named(name) == nil })
}
