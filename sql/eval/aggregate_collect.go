package eval

import (
	"errors"
	"math"
	"runtime/debug"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// ownKernel implements an aggregate that has a kernel of its own. add is never called with NULL.
type ownKernel struct {
	Add func(p *Partial, v *table.Vector, i int) error
	// addAll, if set, is faster than calling add for each row.
	addAll func(at []*Partial, v *table.Vector, rows []int32) error
	Merge  func(p, other *Partial) error
	// finish sets row i to the result, and does not change p.
	finish func(p *Partial, to *table.Vector, i int) error
	// Collects indicates that a partial holds all of its rows.
	Collects bool
}

// OwnKernel has the aggregates that have a kernel of their own.
var OwnKernel = map[string]func(*logical.AggregateCall) *ownKernel{
	"var_samp": variance, "var_pop": variance, "stddev_samp": variance, "stddev_pop": variance, "bit_and": bitwiseKernel,
	"bit_or": bitwiseKernel, "bit_xor": bitwiseKernel, "string_agg": collect, "array_agg": collect, "jsonb_agg": collect,
	"jsonb_object_agg": collect, "percentile_cont": collect, "percentile_disc": collect, "mode": collect,
	"first_value": extremeRow, "last_value": extremeRow, "any_value": extremeRow, "arg_min": extremeRow, "arg_max": extremeRow,
	"single": extremeRow, "corr": covariance, "covar_samp": covariance, "covar_pop": covariance, "approx_percentile": sketch,
}

// Spread is the mean of some numbers, and the sum of their squared deviations from it. A [Partial] has them in Float and
// in the bits of Number.Low.
type Spread struct{ Mean, Squares float64 }

// SpreadOf returns the spread that a partial holds.
func SpreadOf(p *Partial) Spread { return Spread{p.Float, math.Float64frombits(p.Number.Low)} }

// Partial returns the spread of some rows as a partial.
func (s Spread) Partial(rows int64) Partial {
	return Partial{Rows: rows, Float: s.Mean, Number: table.Number{Low: math.Float64bits(s.Squares)}}
}

// With returns the spread of some rows and one more.
func (s Spread) With(rows int64, x float64) Spread {
	before := x - s.Mean
	mean := s.Mean + before/float64(rows+1)
	return Spread{mean, s.Squares + before*(x-mean)}
}

// Merged returns the spread of two sets of rows together.
func (s Spread) Merged(rows int64, other Spread, otherRows int64) Spread {
	n, m := float64(rows), float64(otherRows)
	d := other.Mean - s.Mean
	return Spread{s.Mean + d*m/(n+m), s.Squares + other.Squares + d*d*n*m/(n+m)}
}

func variance(a *logical.AggregateCall) *ownKernel {
	return &ownKernel{
		Add: func(p *Partial, v *table.Vector, i int) error {
			*p = SpreadOf(p).With(p.Rows, v.Floats[i]).Partial(p.Rows + 1)
			return nil
		},
		Merge: func(p, other *Partial) error {
			*p = SpreadOf(p).Merged(p.Rows, SpreadOf(other), other.Rows).Partial(p.Rows + other.Rows)
			return nil
		},
		finish: func(p *Partial, to *table.Vector, i int) error {
			n := p.Rows
			if strings.HasSuffix(a.Name, "samp") {
				n--
			}
			if n < 1 {
				to.SetNull(i, i+1)
				return nil
			}
			to.Floats[i] = SpreadOf(p).Squares / float64(n)
			if strings.HasPrefix(a.Name, "stddev") {
				to.Floats[i] = math.Sqrt(to.Floats[i])
			}
			return nil
		},
	}
}

func bitwiseKernel(a *logical.AggregateCall) *ownKernel {
	add := func(p *Partial, x uint64, rows int64) {
		switch {
		case p.Rows == 0:
			p.Number.Low = x
		case a.Name == "bit_and":
			p.Number.Low &= x
		case a.Name == "bit_or":
			p.Number.Low |= x
		default:
			p.Number.Low ^= x
		}
		p.Rows += rows
	}
	return &ownKernel{
		Add:   func(p *Partial, v *table.Vector, i int) error { add(p, uint64(v.Integers[i]), 1); return nil },
		Merge: func(p, other *Partial) error { add(p, other.Number.Low, other.Rows); return nil },
		finish: func(p *Partial, to *table.Vector, i int) error {
			to.Integers[i] = int64(p.Number.Low)
			if p.Rows == 0 {
				to.SetNull(i, i+1)
			}
			return nil
		},
	}
}

// argumentDecoder decodes the values that the function pack has encoded.
type argumentDecoder struct {
	types   []table.Type
	rows    *rowenc.Builder
	sorted  bool
	compare func(c *table.Chunk, a, b int32) int
}

// ArgumentOrder returns the order in which an aggregate takes its packed rows, or nil for that of their arrival.
func ArgumentOrder(a *logical.AggregateCall) []logical.SortKey {
	if a.Distinct && a.OrderBy == nil { // makes the result deterministic
		return []logical.SortKey{{}}
	}
	return a.OrderBy
}

func newArgumentDecoder(a *logical.AggregateCall) argumentDecoder {
	keys := ArgumentOrder(a)
	return argumentDecoder{types: a.ArgTypes, rows: rowenc.NewBuilder(a.ArgTypes), sorted: keys != nil, compare: CompareBy(keys, a.ArgTypes)}
}

// read returns a chunk that is valid until the next call.
func (p *argumentDecoder) read(all ...string) table.Chunk {
	b := p.rows
	if len(all) > RowsPerChunk { // The memory of a large group is not retained.
		b = rowenc.NewBuilder(p.types)
		b.Expect(len(all))
	}
	for _, row := range all {
		b.Read(row, 0, len(p.types))
		b.Rows++
	}
	return b.Lend()
}

// extremeRow stores the first or the last row in an order. The result is that row's first value.
func extremeRow(a *logical.AggregateCall) *ownKernel {
	p := newArgumentDecoder(a)
	last := a.Name == "last_value"
	add := func(to *Partial, row string, rows int64) error {
		c := p.read(row)
		if (a.Name == "any_value" || a.Name == "arg_min" || a.Name == "arg_max") &&
			(c.Columns[0].Null(0) || c.Columns[len(c.Columns)-1].Null(0)) {
			return nil
		}
		to.Rows += rows
		if to.Rows == rows {
			to.Text = row
			return nil
		}
		if a.Name == "single" {
			return function.ErrMultipleRows(a.Place)
		}
		both := p.read(to.Text, row)
		if order := p.compare(&both, 1, 0); order < 0 && !last || order >= 0 && last {
			to.Text = row
		}
		return nil
	}
	return &ownKernel{
		Add:   func(to *Partial, v *table.Vector, i int) error { return add(to, v.Texts[i], 1) },
		Merge: func(to, other *Partial) error { return add(to, other.Text, other.Rows) },
		finish: func(from *Partial, to *table.Vector, i int) error {
			if from.Rows == 0 {
				to.SetNull(i, i+1)
				return nil
			}
			c := p.read(from.Text)
			if c.Columns[0].Null(0) {
				to.SetNull(i, i+1)
			} else {
				function.Copy(a.DataType.Kind.Store(), to, i, &c.Columns[0], 0)
			}
			return nil
		},
	}
}

// collect stores all rows of a group in its partial, and computes the result from them in order.
func collect(a *logical.AggregateCall) *ownKernel { return CollectUpTo(a, MaxValueBytes()) }

// MaxValueBytes returns the size that one partial or one result may have: a quarter of the process's memory limit.
func MaxValueBytes() int64 {
	if limit := debug.SetMemoryLimit(-1); limit < math.MaxInt64 {
		return limit / 4
	}
	return 1 << 30
}

// CollectUpTo is collect with a limit on the bytes of a group, which it counts in Number.Low.
func CollectUpTo(a *logical.AggregateCall, most int64) *ownKernel {
	const each = int64(unsafe.Sizeof(""))
	take := func(to *Partial, bytes int64) error {
		to.Number.Low += uint64(bytes)
		if to.Number.Low > uint64(most) {
			return parse.Errorf(a.Place, a.Name, "stores all values of a group, and one group needs more than %d MB", most>>20).
				WithRemedy("", flow.RaiseMemory.Remedy().Suffix(", group by more columns, or filter the rows first"))
		}
		return nil
	}
	p := newArgumentDecoder(a)
	skip := a.Name == "string_agg" || a.Name == "percentile_cont" || a.Name == "percentile_disc" || a.Name == "mode" // NULLs
	return &ownKernel{
		Collects: true,
		Add: func(to *Partial, v *table.Vector, i int) error {
			row := v.Texts[i]
			if skip && row[0] != 1 {
				return nil
			}
			to.Rows, to.Values = to.Rows+1, append(to.Values, row)
			return take(to, int64(len(row))+each)
		},
		Merge: func(to, other *Partial) error {
			to.Rows, to.Values = to.Rows+other.Rows, append(to.Values, other.Values...)
			return take(to, int64(other.Number.Low))
		},
		finish: func(from *Partial, to *table.Vector, i int) error {
			if len(from.Values) == 0 || a.DirectArg != nil && a.DirectArg.Null() {
				to.SetNull(i, i+1)
				return nil
			}
			c := p.read(from.Values...)
			rows := AllRows(c.Rows)
			switch compare := func(x, y int32) int { return p.compare(&c, x, y) }; {
			case a.Name == "percentile_cont" || a.Name == "percentile_disc":
				percentile(a, &c.Columns[0], rows, compare, to, i)
				return nil
			case p.sorted:
				SortRows(rows, compare)
			}
			return collected(a, &c, rows, p.types[0], to, i)
		},
	}
}

// PercentilePosition locates a percentile among ordered values.
type PercentilePosition struct {
	// Low and High are the indexes of the values between which it lies. They are equal or consecutive.
	Low, High int
	// Continuous reports that the percentile is interpolated.
	Continuous bool
	fraction   float64
}

// PercentileOf returns the position of percentile_cont or percentile_disc among n values.
func PercentileOf(a *logical.AggregateCall, n int) PercentilePosition {
	fraction := a.DirectArg.Value.Floats[0]
	if a.Name == "percentile_disc" {
		at := max(int(math.Ceil(fraction*float64(n)))-1, 0)
		return PercentilePosition{Low: at, High: at}
	}
	at := fraction * float64(n-1)
	return PercentilePosition{Low: int(at), High: int(math.Ceil(at)), Continuous: true, fraction: at - math.Floor(at)}
}

// Interpolate returns a continuous percentile, given the values at Low and High.
func (p PercentilePosition) Interpolate(low, high float64) float64 {
	return low + (high-low)*p.fraction
}

// percentile computes percentile_cont or percentile_disc in linear time.
func percentile(a *logical.AggregateCall, v *table.Vector, rows []int32, compare func(a, b int32) int, to *table.Vector, i int) {
	at := PercentileOf(a, len(rows))
	selectNth(rows, at.Low, compare)
	row := rows[at.Low]
	function.Copy(a.ArgTypes[0].Kind.Store(), to, i, v, int(row))
	if at.High > at.Low {
		row = slices.MinFunc(rows[at.High:], compare)
	}
	if at.Continuous {
		to.Floats[i] = at.Interpolate(to.Floats[i], v.Floats[row])
	}
}

var (
	// ErrLongResult is the error of a string_agg that exceeds [function.MaxString].
	ErrLongResult = errors.New("the result would be longer than 256 MiB")
	// ErrNullKey is the error of a jsonb_object_agg that receives NULL as a key.
	ErrNullKey = errors.New("the key of a JSON object must not be NULL")
)

// collected computes an aggregate over sorted rows.
func collected(a *logical.AggregateCall, c *table.Chunk, rows []int32, t table.Type, to *table.Vector, i int) error {
	v := &c.Columns[0]
	switch a.Name {
	case "string_agg":
		var b strings.Builder
		for j, row := range rows {
			if j > 0 && a.DirectArg != nil {
				b.WriteString(a.DirectArg.Value.Texts[0])
			} else if j > 0 && len(a.ArgTypes) == 2+len(a.OrderBy) && !c.Columns[1].Null(int(row)) { // Each row has its own separator.
				b.WriteString(c.Columns[1].Texts[row])
			}
			b.WriteString(v.Texts[row])
			if b.Len() > function.MaxString {
				return ErrLongResult
			}
		}
		to.Texts[i] = b.String()
	case "array_agg":
		elements := make([]table.Element, len(rows))
		for j, row := range rows {
			if elements[j].Null = v.Null(int(row)); !elements[j].Null {
				elements[j].Text = v.ElementText(t, int(row))
			}
		}
		to.Texts[i] = table.ArrayText(elements)
	case "jsonb_agg":
		var b strings.Builder
		for j, row := range rows {
			b.WriteString([]string{"[", ", "}[min(j, 1)])
			b.WriteString(function.JSONOrNull(v, int(row)))
		}
		to.Texts[i] = b.String() + "]"
	case "jsonb_object_agg":
		var o function.Object
		for _, row := range rows {
			if v.Null(int(row)) {
				return ErrNullKey
			}
			o.Set(v.Texts[row], function.JSONOrNull(&c.Columns[1], int(row)))
		}
		to.Texts[i] = o.String()
	case "mode":
		best, most := rows[0], 0
		compare := function.ComparatorOf(t)
		for j := 0; j < len(rows); {
			end := j
			for end < len(rows) && compare(v, int(rows[j]), v, int(rows[end])) == 0 {
				end++
			}
			if end-j > most {
				best = rows[j]
				most = end - j
			}
			j = end
		}
		function.Copy(t.Kind.Store(), to, i, v, int(best))
	}
	return nil
}
