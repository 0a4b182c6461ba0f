package obs

import "sync"

// Remarks are non-fatal warnings about an operator's data, such as a field that no record has, or timestamps that were
// never set. All instances of the operator in a process share them. The zero value is ready to use, and a nil *Remarks
// also accepts remarks.
type Remarks struct {
	mu struct {
		sync.Mutex
		all  []Remark
		void map[string]bool // kinds that were settled
	}
}

// Remark is the first warning of one kind.
type Remark struct {
	Kind string // the subject; only the first remark of each kind is recorded
	Text string
	More int64 // the number of further occurrences
}

// maxRemarks bounds the kinds that are kept.
const maxRemarks = 100

// Add records a remark and reports whether it is the first of its kind, in which case the caller logs it.
func (r *Remarks) Add(kind, text string) (first bool) {
	if r == nil {
		return true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.void[kind] {
		return false
	}
	for i := range r.mu.all {
		if r.mu.all[i].Kind == kind {
			r.mu.all[i].More++
			return false
		}
	}
	if len(r.mu.all) == maxRemarks {
		return false
	}
	r.mu.all = append(r.mu.all, Remark{Kind: kind, Text: text})
	return true
}

// Settle permanently withdraws the remarks of a kind, because their cause has been resolved.
func (r *Remarks) Settle(kind string) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.void == nil {
		r.mu.void = map[string]bool{}
	}
	if len(r.mu.void) < maxRemarks {
		r.mu.void[kind] = true
	}
	for i := range r.mu.all {
		if r.mu.all[i].Kind == kind {
			r.mu.all = append(r.mu.all[:i], r.mu.all[i+1:]...)
			return
		}
	}
}

// Remark calls [Remarks.Add] for an operator. It is safe to call on an operator without counters.
func (o *Operator) Remark(kind, text string) (first bool) {
	if o == nil {
		return true
	}
	return o.Remarks.Add(kind, text)
}

// Settle calls [Remarks.Settle].
func (o *Operator) Settle(kind string) {
	if o != nil {
		o.Remarks.Settle(kind)
	}
}

// All returns the remarks in the order in which they were added.
func (r *Remarks) All() []Remark {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]Remark(nil), r.mu.all...)
}
