package eval

import (
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

func (p *Partial) interval() table.Span {
	return table.Span{Months: int32(p.Number.High >> 32), Days: int32(p.Number.High), Micros: int64(p.Number.Low)}
}

func (p *Partial) setInterval(s table.Span) {
	p.Number = table.Number{High: int64(s.Months)<<32 | int64(uint32(s.Days)), Low: uint64(s.Micros)}
}

// addInterval adds to a sum of intervals, or subtracts if sign is -1.
func (a *AggregateFunction) addInterval(p *Partial, s table.Span, sign int64) error {
	sum, err := function.AddIntervals(p.interval(), s, sign)
	p.setInterval(sum)
	if err != nil {
		return Locate(&logical.Call{Place: a.Place}, err)
	}
	return nil
}
