package eval

import (
	"fmt"
	"runtime/debug"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// call compiles a call of a function or an operator.
func call(e *logical.Call, retained bool) (Program, error) {
	if e.UDF != nil {
		return userCall(e, retained)
	}
	// These have no kernel: they evaluate arguments lazily, or work on whole vectors.
	switch e.Name {
	case "and", "or":
		return andOr(e, retained)
	case "is null":
		return isNull(e, retained)
	case "is distinct from", "is not distinct from":
		return distinct(e, retained)
	case "in":
		return in(e, retained)
	case "coalesce":
		return coalesce(e, retained)
	}
	args, err := CompileAll(e.Args)
	if err != nil {
		return nil, err
	}
	f := function.Lookup(e.Name)
	described := e.Described()
	var kernel function.Kernel
	if f != nil {
		if kernel, err = f.KernelFor(described); err != nil {
			return nil, err
		}
	}
	if kernel == nil {
		return nil, fmt.Errorf("%s: the plan calls %q, which this release does not implement", e.At(), e.Name)
	}
	loop := function.LoopOf(described)
	strict := !f.CalledOnNull
	out := output{store: e.DataType.Kind.Store(), retained: retained}
	vectors := make([]*table.Vector, len(args))
	var nulls []bool
	var expanded int64
	if f.Expands && out.store == table.InTexts {
		kernel = withinMemory(kernel, &expanded)
	}
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		expanded = 0
		hasNulls := false
		for i, a := range args {
			v, err := a(c, rows)
			if err != nil {
				return nil, err
			}
			vectors[i] = v
			hasNulls = hasNulls || v.Nulls != nil
		}
		to := out.of(c.Rows)
		if hasNulls && strict {
			if retained || len(nulls) < c.Rows {
				nulls = make([]bool, c.Rows)
			}
			to.Nulls = nulls[:c.Rows]
			mergeNulls(to.Nulls, vectors)
		}
		if loop != nil && (rows == nil || len(rows) > c.Rows/4) && loop(vectors, to, c.Rows) {
			return to, nil
		}
		err := EachRow(rows, c.Rows, func(i int) error {
			if to.Null(i) {
				return nil
			}
			return kernel(vectors, to, i)
		})
		if err != nil {
			return nil, Locate(e, err)
		}
		return to, nil
	}, nil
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
