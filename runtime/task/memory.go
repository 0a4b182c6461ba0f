package task

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/memory"
)

// stateMemory accounts for a task's keyed state in the memory pool, if the job has an account there.
//
// A disk-backed store limits its own cache, which is only recorded. A store in memory cannot spill, so the task fails
// when its state does not fit. Measuring that state visits every entry, so its size is extrapolated from the growth of
// its hash tables and from the input that has arrived. It is measured again when the estimate has become too uncertain,
// and always before the task fails.
type stateMemory struct {
	account     *mempool.Account
	reservation *mempool.Reservation
	reserved    int64
	// The footprint, the size of the hash tables and the bytes received, at the last measurement.
	measured, tables, received int64
}

// reserveStep is the granularity of the reservation, in bytes.
const reserveStep = 64 << 10

// reserveState updates the reservation. It is called between batches.
func (t *Task) reserveState() error {
	m := &t.stateMemory
	if m.account == nil || m.account.ExcludesState {
		return nil
	}
	tables := t.store.Bytes()
	if tables == 0 {
		return nil
	}
	if m.reservation == nil {
		m.reservation = m.account.Reserve("the state of "+t.nodes[0].spec.Name, "reduce the number of rows that reach that operator")
	}
	store, inMemory := t.store.(*memory.Store)
	if !inMemory {
		if max(tables-m.reserved, m.reserved-tables) >= reserveStep {
			m.reserved = tables
			m.reservation.Set(tables)
		}
		return nil
	}
	var received int64
	for i := range t.gates {
		received += t.gates[i].Gate.Received()
	}
	estimate := int64(float64(tables)*float64(m.measured+1)/float64(m.tables+1)) + 2*(received-m.received)
	if max(estimate-m.reserved, m.reserved-estimate) < reserveStep {
		return nil
	}
	uncertain := tables > 4*m.tables || estimate > 2*m.measured && estimate > m.account.Share()/16
	m.reserved = estimate
	if !uncertain && m.reservation.Resize(estimate) == nil {
		return nil
	}
	m.measured, m.tables, m.received = 0, tables, received
	for _, r := range store.Residents() {
		m.measured += state.Footprint(r)
	}
	// Without a margin, a state that only just fits would be measured after every batch.
	m.reserved = m.measured
	if err := m.reservation.Resize(m.measured + m.measured/16); err != nil {
		return t.failed(&flow.Failure{Domain: flow.DomainUser, Message: err.Error(), Cause: err})
	}
	return nil
}
