package eval

import (
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// call compiles a call of a function or an operator.
func (k compiler) call(e *logical.Call) (Program, error) {
	args, err := k.operands(e)
	if err != nil {
		return nil, err
	}
	// These need no kernel: they evaluate arguments lazily, or work on whole vectors.
	switch {
	case e.UDF != nil:
		return k.userCall(e, args), nil
	case e.Name == "and" || e.Name == "or":
		return andOr(e, args), nil
	case e.Name == "is null":
		return isNull(args), nil
	case e.Name == "is distinct from" || e.Name == "is not distinct from":
		return distinct(e, args), nil
	case e.Name == "in" && len(args) == 1:
		return inConstants(e, args), nil
	case e.Name == "in":
		return in(e, args), nil
	case e.Name == "coalesce":
		return coalesce(e, args), nil
	case e.Name == "nullif":
		return nullIf(e, args), nil
	case function.Meets[e.Name] != nil:
		return newComparison(e.Name, e, args).values(), nil
	}
	return k.kernelCall(e, args, nil)
}

// firstArgument compiles the first argument of a call. A quotient of decimals needs fewer digits if the call rounds it.
func (k compiler) firstArgument(e *logical.Call) (Program, error) {
	division, ok := e.Args[0].(*logical.Call)
	if !ok || e.UDF != nil || division.UDF != nil || division.Name != "/" || division.DataType.Kind != table.Decimal {
		return k.compile(e.Args[0])
	}
	loop := function.RoundedQuotientLoop(e.Described())
	if loop == nil {
		return k.compile(division)
	}
	args, err := k.operands(division)
	if err != nil {
		return nil, err
	}
	return k.kernelCall(division, args, loop)
}

// functionCall evaluates a function of the registry: with its loop if possible, and otherwise row by row.
type functionCall struct {
	call     *logical.Call
	function *function.Function
	args     operands
	kernel   function.Kernel
	loop     function.Loop // or nil

	vectors  []*table.Vector
	out      vector.Buffer
	one      *table.Vector // the result of evaluateOne
	live     []int32
	strings  vector.Arena
	lends    bool // the memory of strings is reused
	expanded int64
	// compacted has a buffer for each argument of the loop, and one for its result.
	compacted []vector.Buffer
}

// kernelCall compiles a call of a function of the registry. loop replaces the loop of the function, unless it is nil.
func (k compiler) kernelCall(e *logical.Call, args operands, loop function.Loop) (_ Program, err error) {
	f := &functionCall{call: e, function: function.Lookup(e.Name), args: args, lends: k.lends, vectors: make([]*table.Vector, len(args))}
	described := e.Described()
	described.Strings = &f.strings
	if f.function != nil {
		if f.kernel, err = f.function.KernelFor(described); err != nil {
			return nil, err
		}
	}
	if f.kernel == nil {
		return nil, fmt.Errorf("%s: the plan calls %q, which this release does not implement", e.At(), e.Name)
	}
	if f.function.Expands && e.DataType.Kind.Store() == table.InTexts {
		f.kernel = withinMemory(f.kernel, &f.expanded)
	}
	f.loop = loop
	if loop == nil {
		f.loop = function.LoopOf(described)
	}
	return f.evaluate, nil
}

func (f *functionCall) evaluate(c *table.Chunk, rows []int32) (*table.Vector, error) {
	if isOneRow(c, rows) {
		return f.evaluateOne(c)
	}
	if err := f.args.evaluate(c, rows); err != nil {
		return nil, err
	}
	n := c.Rows
	rows = orAll(rows, n)
	var nulls []bool
	if !f.function.CalledOnNull {
		nulls = f.args.nulls(&f.out, n)
	}
	dense := f.loop != nil && len(rows) > n/3
	if dense {
		if to := f.loopOverAll(rows, n); to != nil {
			to.Nulls = nulls
			return to, nil
		}
	}
	if nulls != nil {
		f.live = Sized(f.live, len(rows))
		rows = selectFlags(nulls, false, rows, f.live)
	}
	if f.loop != nil && len(rows) > 0 && len(rows) < n {
		if to := f.loopOverSome(rows, n); to != nil {
			to.Nulls = nulls
			return to, nil
		}
	}
	return f.rowByRow(c, rows, nulls)
}

// isOneRow reports whether a chunk has one row, which is selected.
func isOneRow(c *table.Chunk, rows []int32) bool {
	return c.Rows == 1 && (rows == nil || len(rows) == 1)
}

// evaluateOne avoids the fixed costs of a vector for the streaming operators that evaluate one row at a time.
func (f *functionCall) evaluateOne(c *table.Chunk) (_ *table.Vector, err error) {
	null := false
	for i := range f.args {
		if f.vectors[i], err = f.args[i].evaluateFlat(c, nil); err != nil {
			return nil, err
		}
		null = null || f.vectors[i].Null(0)
	}
	if f.one == nil {
		f.one = new(table.NewVector(f.call.DataType.Kind.Store(), 1))
	}
	f.one.Nulls = nil
	if null && !f.function.CalledOnNull {
		f.one.Nulls = oneNull.Nulls
		return f.one, nil
	}
	if f.one.Texts != nil {
		f.releaseStrings()
	}
	if err := f.kernel(f.vectors, f.one, 0); err != nil {
		return nil, Locate(f.call, err)
	}
	return f.one, nil
}

// loopOverAll also computes the rows that are NULL or not selected, whose values may make the loop give up.
func (f *functionCall) loopOverAll(rows []int32, n int) *table.Vector {
	varies := f.args.vary()
	for i := range f.args {
		a := &f.args[i]
		f.vectors[i] = a.value
		if !varies || !vector.IsConstant(a.value) {
			f.vectors[i] = a.decoded(rows, n)
		}
	}
	return f.loop(f.vectors, n, &f.out)
}

// loopOverSome gathers the arguments of some rows, and scatters the results.
func (f *functionCall) loopOverSome(rows []int32, n int) *table.Vector {
	f.compacted = Sized(f.compacted, len(f.args)+1)
	varies := f.args.vary()
	for i := range f.args {
		a := &f.args[i]
		f.vectors[i] = a.value
		if !varies || !vector.IsConstant(a.value) {
			f.vectors[i] = f.compacted[i].Gather(a.decoded(rows, n), rows)
		}
	}
	results := f.loop(f.vectors, len(rows), &f.compacted[len(f.args)])
	if results == nil {
		return nil
	}
	store := f.call.DataType.Kind.Store()
	if results.Form.Narrow {
		store = table.InIntegers
	}
	to := f.out.Reset(store, n)
	to.Form = results.Form
	scatter(to.Bools, results.Bools, rows)
	scatter(to.Integers, results.Integers, rows)
	scatter(to.Floats, results.Floats, rows)
	scatter(to.Numbers, results.Numbers, rows)
	return to
}

func scatter[T any](to, from []T, rows []int32) {
	if to == nil {
		return
	}
	for i, row := range rows {
		to[row] = from[i]
	}
}

// releaseStrings gives up the strings of the previous result.
func (f *functionCall) releaseStrings() {
	f.expanded = 0
	if f.lends {
		f.strings.Reset()
	} else {
		f.strings.Release()
	}
}

func (f *functionCall) rowByRow(c *table.Chunk, rows []int32, nulls []bool) (*table.Vector, error) {
	f.releaseStrings()
	for i := range f.args {
		f.vectors[i] = f.args[i].flat(c, rows)
	}
	to := resultIn(&f.out, f.call.DataType.Kind.Store(), c.Rows)
	to.Nulls = nulls
	if nulls == nil && f.function.Result == function.Nullable {
		to.Nulls = f.out.Nulls(c.Rows)
	}
	for _, i := range rows {
		if err := f.kernel(f.vectors, to, int(i)); err != nil {
			return nil, Locate(f.call, err)
		}
	}
	if nulls == nil && !slices.Contains(to.Nulls, true) {
		to.Nulls = nil
	}
	return to, nil
}

// withinMemory returns a kernel that adds the lengths of its results to total, and fails when they exceed half of the memory limit.
func withinMemory(kernel function.Kernel, total *int64) function.Kernel {
	limit := debug.SetMemoryLimit(-1) / 2
	return func(args []*table.Vector, to *table.Vector, i int) error {
		if err := kernel(args, to, i); err != nil || to.Null(i) {
			return err
		}
		*total += int64(len(to.Texts[i]))
		if *total > limit {
			return flow.Advise(fmt.Errorf("the values of one batch of rows need more than %d MB", limit>>20),
				flow.RaiseMemory.Remedy().Prefix("use shorter values, or "))
		}
		return nil
	}
}
