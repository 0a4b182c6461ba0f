package operator

// Refusals is a dead-letter handler for operators in other packages. It applies a [BadPolicy]: it counts rejected
// records, and sends them to the dead-letter output if the policy requires it.
type Refusals struct{ bad badOutput }

// Outlet returns the dead-letter output, which is the operator's outlet [DeadLetter].
func (r *Refusals) Outlet() Attacher { return &r.bad.out }

// Refuse applies the policy to a record. before is the number of records processed before it, including rejected ones.
// An error fails the job.
func (r *Refusals) Refuse(ctx *Context, p BadPolicy, rec BadRecord, before int64) error {
	return r.bad.refuse(ctx, p, rec, before)
}

// Flush sends the buffered rejected records.
func (r *Refusals) Flush() error { return r.bad.flush() }
