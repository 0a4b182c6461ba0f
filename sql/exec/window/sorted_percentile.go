package window

import (
	"math"
	"slices"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
)

const (
	// maxOrderedRows is the size of the largest frame whose values a movingPercentile keeps.
	maxOrderedRows = 1 << 17
	// maxMovedRows is the number of rows that enter and leave a frame beyond which sorting it again is cheaper.
	maxMovedRows = 1 << 10
)

// movingPercentile evaluates percentile_cont, and so median, by keeping the values of the frame in order.
type movingPercentile struct {
	*frameAggregate
	rows   span
	values []int64 // see orderedBits
}

// hasMovingPercentile reports whether a movingPercentile can evaluate an aggregate.
func hasMovingPercentile(a *logical.AggregateCall) bool {
	return a.Name == "percentile_cont" && a.UDF == nil && !a.Distinct && !a.DirectArg.Null() && len(a.OrderBy) == 1 && !a.OrderBy[0].Descending
}

// orderedBits converts the bits of a float to an integer with the same order, or back.
func orderedBits(x int64) int64 { return x ^ x>>63&math.MaxInt64 }

func (m *movingPercentile) move(frame span, i int) error {
	if frame.len() > maxOrderedRows {
		return m.collectLarge(frame, i)
	}
	leaving := span{m.rows.from, frame.from}
	entering := span{m.rows.to, frame.to}
	if frame.from >= m.rows.to || leaving.len() < 0 || entering.len() < 0 || leaving.len()+entering.len() > maxMovedRows {
		m.values = m.values[:0]
		m.eachValue(&m.entering, frame, func(x int64) { m.values = append(m.values, x) })
		slices.Sort(m.values)
	} else {
		m.eachValue(&m.leaving, leaving, func(x int64) {
			if at, found := slices.BinarySearch(m.values, x); found { // It is missing only after a failed read.
				m.values = slices.Delete(m.values, at, at+1)
			}
		})
		m.eachValue(&m.entering, entering, func(x int64) {
			at, _ := slices.BinarySearch(m.values, x)
			m.values = slices.Insert(m.values, at, x)
		})
	}
	m.rows = frame
	if len(m.values) == 0 {
		m.result.Nulls[i] = true
		return nil
	}
	at := m.DirectArg.Value.Floats[0] * float64(len(m.values)-1)
	low := math.Float64frombits(uint64(orderedBits(m.values[int(at)])))
	high := math.Float64frombits(uint64(orderedBits(m.values[int(math.Ceil(at))])))
	m.result.Floats[i] = low + (high-low)*(at-math.Floor(at))
	return nil
}

// eachValue calls f for the values of some rows. The argument is an encoded row that starts with the value.
func (m *movingPercentile) eachValue(c *cursor, rows span, f func(int64)) {
	for position := rows.from; position < rows.to; position++ {
		p := c.seek(position)
		if !m.counts(p, position-p.from) {
			continue
		}
		if v, i := vector.Entry(&p.Columns[m.arg], position-p.from); v.Texts[i][0] != 0 {
			x, _ := rowenc.CutFloat(v.Texts[i][1:])
			if math.IsNaN(x) {
				x = math.Abs(x) // NaN is the greatest value.
			}
			f(orderedBits(int64(math.Float64bits(x))))
		}
	}
}
