package physical

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Properties describe the output of an operator. Those of a sink describe its input.
type Properties struct {
	// Unbounded indicates that the output may never end.
	Unbounded bool
	Changelog Changelog
	// UniqueKeys are sorted sets of columns in which no two rows of the result are equal, where NULL equals NULL. An
	// empty set means that the result has at most one row. While an update is in transit, both the old and the new row
	// may be present.
	UniqueKeys   [][]int
	Distribution Distribution
	// Watermarks are the columns whose values the watermark bounds, in column order.
	Watermarks []Watermark
}

// Changelog is a changelog mode: the kinds of changes that an operator emits.
type Changelog uint8

// The changelog modes.
const (
	Append  Changelog = iota // only insertions
	Retract                  // an update retracts the old row and inserts the new one
	Upsert                   // a row replaces the previous one with the same key; only deletions are retractions
)

var changelogNames = []string{Append: "append", Retract: "retract", Upsert: "upsert"}

// String returns the name of the mode.
func (c Changelog) String() string { return changelogNames[c] }

// Distribution describes how rows are spread over the subtasks of an operator.
type Distribution struct {
	Kind DistributionKind
	// Columns are those of a Hashed distribution.
	Columns []int
}

// DistributionKind is the kind of a [Distribution].
type DistributionKind uint8

// The kinds of distributions.
const (
	Arbitrary DistributionKind = iota
	Hashed                     // rows that are equal in some columns are in the same subtask
	Singleton                  // all rows are in one subtask
)

// Watermark states that no row with the value v in a column arrives after the watermark has reached v + Delay.
type Watermark struct {
	Column int
	Delay  int64 // microseconds
}

// Retracting reports whether the output contains retractions.
func (p *Properties) Retracting() bool { return p.Changelog != Append }

// WatermarkDelay returns the delay of a watermark column, or 0 for any other column.
func (p *Properties) WatermarkDelay(column int) int64 {
	if i := slices.IndexFunc(p.Watermarks, func(w Watermark) bool { return w.Column == column }); i >= 0 {
		return p.Watermarks[i].Delay
	}
	return 0
}

// Unique reports whether some columns contain a unique key.
func (p *Properties) Unique(columns []int) bool {
	return slices.ContainsFunc(p.UniqueKeys, func(key []int) bool { return subset(key, columns) })
}

func subset(some, all []int) bool {
	return !slices.ContainsFunc(some, func(c int) bool { return !slices.Contains(all, c) })
}

// RetractionCause returns the first operator upstream of o that emits retractions, and its position in the statement.
func (o *Operator) RetractionCause() (what string, at parse.Place) {
	for _, in := range o.Inputs {
		if in.From.Retracting() {
			return in.From.RetractionCause()
		}
	}
	if n, ok := o.Node.(interface{ At() parse.Place }); ok {
		at = n.At()
	}
	return o.Describe(), at
}

// setStreamProperties copies the result of the stream analysis.
func (o *Operator) setStreamProperties(p logical.Properties) {
	o.Unbounded = p.Unbounded
	o.Changelog = Append
	o.Watermarks = nil
	if p.Retracting {
		o.Changelog = Retract
	}
	if !p.Unbounded {
		return
	}
	for c := range o.Columns() {
		if delay, ok := p.WatermarkLag(c); ok {
			o.Watermarks = append(o.Watermarks, Watermark{c, delay})
		}
	}
}

// maxUniqueKeys bounds the keys that are tracked for an operator, because every join may multiply them.
const maxUniqueKeys = 4

// addUniqueKey records a key unless it is implied by a known one.
func (o *Operator) addUniqueKey(key []int) {
	if !o.Unique(key) && len(o.UniqueKeys) < maxUniqueKeys {
		o.UniqueKeys = append(o.UniqueKeys, logical.UnionOf(key, nil))
	}
}

// deriveKeys sets the unique keys and the distribution of an operator from those of its inputs.
func (o *Operator) deriveKeys() {
	switch n := o.Node.(type) {
	case *logical.Scan:
		o.scanKey(n)
	case *logical.Values:
		if len(n.Rows) <= 1 {
			o.addUniqueKey(nil)
		}
	case *logical.Filter, *logical.ExtremumFilter, *logical.HashBuild, *logical.CurrentWatermark:
		o.inherit(true)
	case *logical.TemporalFilter, *logical.MaterializeExprs, *logical.WindowOrder, *logical.TimeSort:
		o.inherit(true)
		o.Distribution = hashedBy(o.ExchangeKeys(0))
	case *logical.ChangelogNormalize:
		o.addUniqueKey(n.Key)
		o.Distribution = hashed(n.Key)
	case *logical.Expand, *logical.ProjectSet, *logical.TableLookup:
		o.Distribution = o.Inputs[0].From.Distribution
		if o.Kind == Expand { // It adds rows whose input columns are NULL.
			o.Distribution = Distribution{}
		}
	case *logical.TimeWindow:
		o.inherit(n.Kind == logical.Tumble)
	case *logical.Project:
		o.projectKeys(n)
	case *logical.Aggregate:
		keys := logical.AllColumns(n)[:len(n.Keys)]
		o.addUniqueKey(keys)
		o.Distribution = hashed(keys)
	case *logical.Rank:
		if n.Name == "row_number" && n.Limit == 1 {
			o.addUniqueKey(n.Partition)
		} else if n.Name == "row_number" && !n.Unnumbered {
			o.addUniqueKey(append(slices.Clone(n.Partition), len(n.Input.Columns())))
		}
		o.inherit(true)
		o.Distribution = hashed(n.Partition)
	case *logical.Over:
		o.inherit(true)
		o.Distribution = hashed(n.Partition)
	case *logical.SessionWindow:
		o.inherit(true)
		o.Distribution = hashed(n.Partition)
	case *logical.MatchRecognize:
		o.Distribution = hashed(logical.AllColumns(n)[:len(n.Partition)])
	case *logical.Join:
		o.joinKeys(n)
	case *logical.TemporalJoin:
		o.inherit(true)
		o.Distribution = hashedBy(n.LeftKeys)
	case *logical.Sort:
		o.Distribution.Kind = Singleton
	}
}

// KeyedTable is a table that enforces a unique key.
type KeyedTable interface {
	// UniqueKey returns the indexes of the key's columns in the schema. ok is false if there is no key.
	UniqueKey() (columns []int, ok bool)
}

func (o *Operator) scanKey(n *logical.Scan) {
	t, ok := n.Table.(KeyedTable)
	if !ok {
		return
	}
	columns, ok := t.UniqueKey()
	key := make([]int, len(columns))
	for i, c := range columns {
		key[i] = slices.Index(n.Projection, c)
	}
	if ok && !slices.Contains(key, -1) {
		o.addUniqueKey(key)
	}
}

// inherit is for an operator whose output starts with the columns of its first input. unique indicates that it emits
// each input row at most once.
func (o *Operator) inherit(unique bool) {
	in := o.Inputs[0].From
	o.Distribution = in.Distribution
	if unique {
		for _, key := range in.UniqueKeys {
			o.addUniqueKey(key)
		}
	}
}

func hashed(columns []int) Distribution {
	if len(columns) == 0 {
		return Distribution{Kind: Singleton}
	}
	return Distribution{Hashed, slices.Clone(columns)}
}

// hashedBy returns the distribution of rows that are partitioned by some expressions.
func hashedBy(keys []logical.Expr) Distribution {
	if columns := plainColumns(keys); len(columns) == len(keys) {
		return hashed(columns)
	}
	return Distribution{}
}

// plainColumns returns the indexes of those expressions that are column references.
func plainColumns(all []logical.Expr) (columns []int) {
	for _, e := range all {
		if c, ok := e.(*logical.Column); ok {
			columns = append(columns, c.Index)
		}
	}
	return columns
}

func (o *Operator) projectKeys(n *logical.Project) {
	in, at := o.Inputs[0].From, map[int]int{}
	for i, item := range slices.Backward(n.Items) {
		if c, ok := withoutIntegerCast(item.Expr).(*logical.Column); ok {
			at[c.Index] = i
		}
	}
	project := func(columns []int) (out []int, ok bool) {
		for _, c := range columns {
			i, ok := at[c]
			if !ok {
				return nil, false
			}
			out = append(out, i)
		}
		return out, true
	}
	for _, key := range in.UniqueKeys {
		if key, ok := project(key); ok {
			o.addUniqueKey(key)
		}
	}
	if columns, ok := project(in.Distribution.Columns); ok {
		o.Distribution = Distribution{in.Distribution.Kind, columns}
	}
}

// withoutIntegerCast strips a cast between integer types, which keeps different values different.
func withoutIntegerCast(e logical.Expr) logical.Expr {
	integer := func(e logical.Expr) bool {
		return slices.Contains([]table.Kind{table.Int16, table.Int32, table.Int64}, e.Type().Kind)
	}
	if c, ok := e.(*logical.Call); ok && c.Name == "cast" && integer(c) && integer(c.Args[0]) {
		return c.Args[0]
	}
	return e
}

func (o *Operator) joinKeys(n *logical.Join) {
	left, right := o.Inputs[0].From, o.Inputs[1].From
	preservesLeft := n.Kind != logical.Right && n.Kind != logical.Full // No row has NULLs instead of a left row.
	semi := n.Kind == logical.Semi || n.Kind == logical.Anti
	if preservesLeft {
		o.inherit(semi || right.Unique(plainColumns(n.RightKeys)))
		if o.Inputs[0].Exchange != Forward {
			o.Distribution = hashedBy(n.LeftKeys)
		}
	}
	if semi || n.Kind == logical.Full || n.Lookup { // A lookup join does not retract the old rows of its right input.
		return
	}
	for _, key := range right.UniqueKeys {
		key = slices.Clone(key)
		for i := range key {
			key[i] += len(n.Left.Columns())
		}
		if n.Kind != logical.Left && left.Unique(plainColumns(n.LeftKeys)) {
			o.addUniqueKey(key)
		}
		if n.Kind == logical.Inner && len(left.UniqueKeys) > 0 {
			o.addUniqueKey(slices.Concat(left.UniqueKeys[0], key))
		}
	}
}
