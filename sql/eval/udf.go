package eval

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// signature binds the parameter of a Go function, which is a value or a struct of several, and its result.
func signature[In, Out any](name string) (f *logical.Function, in []table.Binding, out *table.Binding, err error) {
	args, in, err := table.Bind(reflect.TypeFor[In]())
	if err != nil {
		return nil, nil, nil, fmt.Errorf("the parameter of %s: %w", name, err)
	}
	_, of, err := table.Bind(reflect.TypeFor[Out]())
	if err != nil || of[0].Name != "" {
		return nil, nil, nil, fmt.Errorf("%s returns the type %s, which has no SQL type", name, reflect.TypeFor[Out]())
	}
	return &logical.Function{Name: name, Args: args.Columns, Result: of[0].Column}, in, &of[0], nil
}

// arguments fills the parameter of a function from row i. It reports false if a parameter that is not nullable is NULL.
func arguments(in []table.Binding, column func(int) *table.Vector, i int, to reflect.Value) (bool, error) {
	for j := range in {
		v := column(j)
		if v.Null(i) && !in[j].Optional {
			return false, nil
		}
		if err := in[j].Get(v, i, to); err != nil {
			return false, err
		}
	}
	return true, nil
}

// userFunc computes row i of n, including rows with NULL arguments. It belongs to one task.
type userFunc func(args []*table.Vector, to *table.Vector, i, n int) error

// NewUDF returns a scalar SQL function that calls a Go function.
func NewUDF[In, Out any](name string, compute func(In) (Out, error)) (*logical.Function, error) {
	f, in, out, err := signature[In, Out](name)
	if err != nil {
		return nil, err
	}
	f.Impl = func() userFunc {
		arg, result := new(In), new(Out)
		argument, value := reflect.ValueOf(arg).Elem(), reflect.ValueOf(result).Elem()
		return func(args []*table.Vector, to *table.Vector, i, n int) error {
			ok, err := arguments(in, func(j int) *table.Vector { return args[j] }, i, argument)
			if !ok {
				to.SetNull(i, n)
				return err
			}
			if *result, err = compute(*arg); err == nil {
				out.Put(to, i, n, value)
			}
			return err
		}
	}
	return f, nil
}

// NewRowFunction returns a scalar SQL function whose implementation computes row i of n from vectors, including rows with NULL
// arguments. All tasks share compute.
func NewRowFunction(name string, args []table.Column, result table.Column, compute func(args []*table.Vector, to *table.Vector, i, n int) error) *logical.Function {
	return &logical.Function{Name: name, Args: args, Result: result, Impl: func() userFunc { return compute }}
}

func (k compiler) userCall(e *logical.Call, args operands) Program {
	f := e.UDF
	row := f.Impl.(func() userFunc)()
	var out vector.Buffer
	vectors := make([]*table.Vector, len(args))
	copies := make([]vector.Buffer, len(args))
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		if err := args.evaluate(c, rows); err != nil {
			return nil, err
		}
		for i := range args {
			vectors[i] = args[i].flat(c, rows)
			if (c.Lent || k.lends) && e.Args[i].Type().Kind.Store() == table.InTexts && args[i].repeated == nil {
				vectors[i] = withOwnStrings(vectors[i], orAll(rows, c.Rows), resultIn(&copies[i], table.InTexts, c.Rows))
			}
		}
		to := resultIn(&out, e.DataType.Kind.Store(), c.Rows)
		if err := EachRow(rows, c.Rows, func(i int) error { return row(vectors, to, i, c.Rows) }); err != nil {
			if _, ok := errors.AsType[*parse.Error](err); ok {
				return nil, Locate(e, err)
			}
			return nil, fmt.Errorf("%s: %s: %w", e.At(), f.Name, err)
		}
		return to, nil
	}
}

// withOwnStrings copies some rows to to, with the bytes of their strings, since a user's function may retain them.
func withOwnStrings(v *table.Vector, rows []int32, to *table.Vector) *table.Vector {
	to.Nulls = v.Nulls
	for _, i := range rows {
		if !v.Null(int(i)) {
			to.Texts[i] = v.Texts[i]
		}
	}
	vector.OwnTexts(to.Texts)
	return to
}

// NewUDAF returns a SQL aggregate function that uses an aggregator.
func NewUDAF[In, Acc, Out any](name string, of operator.Aggregator[In, Acc, Out]) (*logical.Function, error) {
	f, in, out, err := signature[In, Out](name)
	if err != nil {
		return nil, err
	}
	if of.Add == nil || of.Merge == nil || of.Result == nil {
		return nil, fmt.Errorf("the aggregator of %s needs Add, Merge and Result", name)
	}
	c, err := codec.For[Acc]()
	if err != nil {
		return nil, fmt.Errorf("the accumulator of %s: %w", name, err)
	}
	f.Aggregate = true
	f.Impl = func(a *logical.AggregateCall) *ownKernel {
		u := &userAggregate[In, Acc, Out]{Aggregator: of, name: name, codec: c, in: in, out: out, types: a.ArgTypes,
			open: map[*Partial]int{}}
		return &ownKernel{addAll: u.addAll, Merge: u.merge, finish: u.finish,
			Add: func(p *Partial, v *table.Vector, i int) error { return u.addAll([]*Partial{p}, v, []int32{int32(i)}) }}
	}
	return f, nil
}

// userAggregate stores an accumulator in a partial's Text, with its field names, so that a later version of the program
// may change the fields.
type userAggregate[In, Acc, Out any] struct {
	operator.Aggregator[In, Acc, Out]
	name  string
	codec *codec.Codec[Acc]
	in    []table.Binding
	out   *table.Binding
	types []table.Type

	open    map[*Partial]int // the groups of the current rows, with the positions of their accumulators
	accs    []Acc
	arg     In
	result  Out
	encoded []byte
}

// load decodes a group's accumulator, and appends it to the current ones.
func (u *userAggregate[In, Acc, Out]) load(p *Partial) error {
	var none Acc
	u.accs = append(u.accs, none)
	acc := &u.accs[len(u.accs)-1]
	if p.Rows > 0 {
		if _, err := u.codec.Decode([]byte(p.Text), acc); err != nil {
			return fmt.Errorf("reading the accumulator of %s: %w", u.name, err)
		}
	} else if u.New != nil {
		*acc = u.New()
	}
	return nil
}

func (u *userAggregate[In, Acc, Out]) store(p *Partial, acc *Acc) {
	u.encoded = u.codec.AppendNamed(u.encoded[:0], acc)
	p.Text = string(u.encoded)
}

// addAll reads and writes the accumulator of each group once.
func (u *userAggregate[In, Acc, Out]) addAll(at []*Partial, v *table.Vector, rows []int32) error {
	b := rowenc.NewBuilder(u.types)
	var memory vector.Arena // The rows may be lent, and the aggregator may retain their strings.
	for _, row := range rows {
		b.Read(memory.Clone(v.Texts[row]), 0, len(u.types))
		b.Rows++
	}
	args := b.Take()
	argument := reflect.ValueOf(&u.arg).Elem()
	clear(u.open)
	u.accs = u.accs[:0]
	for i, p := range at {
		ok, err := arguments(u.in, func(j int) *table.Vector { return &args.Columns[j] }, i, argument)
		if err != nil {
			return fmt.Errorf("%s: %w", u.name, err)
		}
		if !ok {
			continue
		}
		place, open := u.open[p]
		if !open {
			place, u.open[p] = len(u.accs), len(u.accs)
			if err := u.load(p); err != nil {
				return err
			}
		}
		u.Add(&u.accs[place], u.arg)
		p.Rows++
	}
	for p, place := range u.open {
		u.store(p, &u.accs[place])
	}
	return nil
}

func (u *userAggregate[In, Acc, Out]) merge(p, other *Partial) error {
	if p.Rows == 0 {
		p.Text = other.Text
		p.Rows = other.Rows
		return nil
	}
	u.accs = u.accs[:0]
	if err := errors.Join(u.load(p), u.load(other)); err != nil {
		return err
	}
	u.Merge(&u.accs[0], &u.accs[1])
	u.store(p, &u.accs[0])
	p.Rows += other.Rows
	return nil
}

func (u *userAggregate[In, Acc, Out]) finish(p *Partial, to *table.Vector, i int) error {
	if p.Rows == 0 {
		to.SetNull(i, i+1)
		return nil
	}
	u.accs = u.accs[:0]
	if err := u.load(p); err != nil {
		return err
	}
	u.result = u.Result(&u.accs[0])
	u.out.Put(to, i, i+1, reflect.ValueOf(&u.result).Elem())
	return nil
}
