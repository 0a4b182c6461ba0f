package base

import (
	"fmt"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// The first stateful operator after a CDC table receives the table's snapshot and then its changes, in order. A
// retraction that matches none of its rows therefore proves that the table has changed without a log record. Further
// downstream a retraction may overtake its row, and other changelog sources may retract rows that predate the job.

// cdcInputs has, for each input of an operator, the CDC tables that it reads directly, or "".
type cdcInputs struct{ cdcTables []string }

func (s *cdcInputs) setCDCTables(tables []string) { s.cdcTables = tables }

// WithCDCTables gives the instances of an operator their [cdcInputs].
func WithCDCTables(impl *operator.Impl, tables []string) {
	instance := impl.New
	impl.New = func() operator.Operator {
		o := instance()
		if s, ok := o.(interface{ setCDCTables([]string) }); ok {
			s.setCDCTables(tables)
		}
		return o
	}
}

// ReadsCDC reports whether all retractions of an input come directly from CDC tables.
func (s *cdcInputs) ReadsCDC(input int) bool {
	return input < len(s.cdcTables) && s.cdcTables[input] != ""
}

// Unmatched is called for a retraction that matches no stored row. It returns an error if the input reads a CDC table.
func (s *cdcInputs) Unmatched(input int) error {
	if !s.ReadsCDC(input) {
		return nil
	}
	return &flow.Failure{Domain: flow.DomainExternal, Cause: flow.CodeSourceChanged.Wrap(fmt.Errorf("table %s has updated or deleted a "+
		"row that the job never received with these values, so the result would be wrong. A statement that is not logged row by row, "+
		"such as ALTER TABLE, has changed the table", s.cdcTables[input]),
		flow.StartFresh.Remedy().Suffix(" to take a new snapshot"))}
}
