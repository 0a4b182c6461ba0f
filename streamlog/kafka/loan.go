package kafka

import (
	"sync"
	"time"
)

// loanTerm is how long a response keeps its records in any case. A consumer that is reading receives them in that time.
const loanTerm = 50 * time.Millisecond

// loan holds the records of a fetch response while it is sent. After its term, any request that lacks memory ends it, and
// the sender reads the remaining records again when the consumer is ready for them.
//
// A Java consumer does not read its socket while it processes records, so a few consumers under backpressure would
// otherwise hold all the memory. Reading each batch only when it is sent would not do either: the response begins with
// its size and its error codes, which are known only when the batches have been verified.
type loan struct {
	// mu guards the fields once the term has started. It is taken before the budget's lock.
	mu sync.Mutex
	// data has the records that have not been taken.
	data   []byte
	buffer *buffer
	memory reservation
	term   *time.Timer
}

// newLoan takes over a reservation, and returns a loan whose data is empty and has room for size bytes.
func newLoan(memory reservation, size int) *loan {
	b := newBuffer(size)
	return &loan{data: b.bytes, buffer: b, memory: memory}
}

// startTerm must precede any wait for the consumer.
func (l *loan) startTerm() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.term == nil && l.memory.from != nil {
		l.term = time.AfterFunc(loanTerm, l.fallDue)
	}
}

func (l *loan) fallDue() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if b := l.memory.from; b != nil {
		b.setDue(l, true)
	}
	if l.memory.wanted() {
		l.endLocked()
	}
}

// take moves n bytes to dst, unless the loan has ended or has no more.
func (l *loan) take(dst []byte, n int) ([]byte, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.data) < n {
		return dst, false
	}
	dst = append(dst, l.data[:n]...)
	l.data = l.data[n:]
	return dst, true
}

// end may be called more than once, and by any goroutine.
func (l *loan) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endLocked()
}

func (l *loan) endLocked() {
	if l.buffer == nil {
		return
	}
	if l.term != nil && !l.term.Stop() {
		l.memory.from.setDue(l, false)
	}
	l.buffer.release()
	l.memory.release()
	l.buffer = nil
	l.data = nil
}

func (b *budget) setDue(l *loan, due bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if due {
		b.mu.due[l] = true
	} else {
		delete(b.mu.due, l)
	}
}

// dueLoan returns any loan whose term has passed, or nil.
func (b *budget) dueLoan() *loan {
	b.mu.Lock()
	defer b.mu.Unlock()
	for l := range b.mu.due {
		return l
	}
	return nil
}
