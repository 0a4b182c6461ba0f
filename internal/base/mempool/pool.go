package mempool

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/weirflow/weir/flow"
)

// Pool is the memory that the queries of a process share.
type Pool struct {
	mu     sync.Mutex // also guards the counters of accounts and reservations
	limit  int64
	used   usage
	active int64 // accounts that hold memory
}

// kind is the way in which a reservation was last resized.
type kind uint8

const (
	unspillable kind = iota // by Resize
	spillable               // by TryResize
	cache                   // by Set
	kinds
)

// usage is the number of reserved bytes of each kind.
type usage [kinds]int64

func (u *usage) total() int64 { return u[unspillable] + u[spillable] + u[cache] }

// New returns a pool of limit bytes.
func New(limit int64) *Pool { return &Pool{limit: limit} }

// Limit returns the size of the pool in bytes.
func (p *Pool) Limit() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.limit
}

// SetLimit changes the size of the pool and returns the previous size. Reservations adapt when they are next resized.
func (p *Pool) SetLimit(limit int64) (previous int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	previous, p.limit = p.limit, limit
	return previous
}

// Used returns the number of reserved bytes.
func (p *Pool) Used() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used.total()
}

// Account holds the reservations of one query.
type Account struct {
	// ExcludesState says that the job's keyed state is not accounted for. It is set for Go pipelines, whose users choose
	// the state backend. It must not change while the account is in use.
	ExcludesState bool

	pool  *Pool
	limit int64 // 0: that of the pool

	used     usage
	peak     int64
	spillers int64 // reservations that have called TryResize since they were last freed
	open     map[*Reservation]struct{}
}

// Open opens an account that may use at most limit bytes, or the whole pool if limit is 0.
func (p *Pool) Open(limit int64) *Account {
	return &Account{pool: p, limit: limit, open: map[*Reservation]struct{}{}}
}

// Close frees the reservations that are left. The operators that hold them must have been closed.
func (a *Account) Close() {
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	for r := range a.open {
		r.freeLocked()
	}
}

// Share returns the account's current fair share in bytes.
func (a *Account) Share() int64 {
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	return a.shareLocked()
}

// Peak returns the largest number of bytes that the account has held.
func (a *Account) Peak() int64 {
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	return a.peak
}

func (a *Account) limitLocked() int64 {
	if a.limit > 0 {
		return min(a.limit, a.pool.limit)
	}
	return a.pool.limit
}

func (a *Account) shareLocked() int64 {
	accounts := a.pool.active
	if a.used.total() == 0 {
		accounts++
	}
	return min(a.limitLocked(), a.pool.limit/accounts)
}

// Reserve returns an empty reservation. operator names its holder in errors, for example "hash join". remedy says how
// the user can make that operator need less memory; it may be empty.
func (a *Account) Reserve(operator, remedy string) *Reservation {
	return &Reservation{account: a, operator: operator, remedy: remedy}
}

// Reservation is the memory that one instance of an operator holds. It belongs to one goroutine at a time.
type Reservation struct {
	account          *Account
	operator, remedy string
	size             int64
	kind             kind
}

// Size returns the number of reserved bytes.
func (r *Reservation) Size() int64 {
	r.account.pool.mu.Lock()
	defer r.account.pool.mu.Unlock()
	return r.size
}

// TryResize sets the size of memory that the caller can spill, and reports whether it was granted. A refused
// reservation does not grow; the caller must spill, and then call TryResize or Free. A size that was granted before may
// be refused later.
func (r *Reservation) TryResize(size int64) bool {
	a, p := r.account, r.account.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	r.setLocked(min(r.size, size), spillable)
	share, growth := a.shareLocked(), size-r.size
	guaranteed := size <= share/(4*a.spillers)
	fits := size <= (share-a.used[unspillable])/(a.spillers+1) && a.used.total()+growth <= share &&
		(growth == 0 || p.used.total()+growth <= p.limit)
	if guaranteed || fits {
		r.setLocked(size, spillable)
	}
	return guaranteed || fits
}

// Resize sets the size of memory that the caller cannot spill. If the growth is refused, the reservation is unchanged
// and the error is an [*ExhaustedError]. Shrinking always succeeds.
func (r *Reservation) Resize(size int64) error {
	a, p := r.account, r.account.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if size > r.size {
		growth := size
		if r.kind == unspillable {
			growth -= r.size
		}
		own := a.used[unspillable] + growth
		fits := own <= a.limitLocked() && (p.used[unspillable]+growth <= p.limit || own <= a.shareLocked())
		if !fits || p.used.total()+size-r.size > p.limit+p.limit/2 {
			return &ExhaustedError{Operator: r.operator, Remedy: r.remedy, Requested: size, Query: a.used.total() - r.size,
				Others: p.used.total() - a.used.total(), Limit: a.limitLocked()}
		}
	}
	r.setLocked(size, unspillable)
	return nil
}

// Set records memory that the caller limits by itself, whether or not it fits. It reduces what TryResize grants.
func (r *Reservation) Set(size int64) {
	r.account.pool.mu.Lock()
	defer r.account.pool.mu.Unlock()
	r.setLocked(size, cache)
}

// Free releases the memory. The reservation can be used again. Free does nothing if r is nil.
func (r *Reservation) Free() {
	if r == nil {
		return
	}
	r.account.pool.mu.Lock()
	defer r.account.pool.mu.Unlock()
	r.freeLocked()
}

func (r *Reservation) freeLocked() {
	r.setLocked(0, unspillable)
	delete(r.account.open, r)
}

func (r *Reservation) setLocked(size int64, k kind) {
	r.countLocked(-1)
	r.size = size
	r.kind = k
	r.countLocked(1)
	a := r.account
	a.open[r] = struct{}{}
	a.peak = max(a.peak, a.used.total())
}

// countLocked adds the reservation to the counters of its account and pool, or subtracts it if sign is -1.
func (r *Reservation) countLocked(sign int64) {
	a, p := r.account, r.account.pool
	if a.used.total() > 0 {
		p.active--
	}
	if r.kind == spillable {
		a.spillers += sign
	}
	a.used[r.kind] += sign * r.size
	p.used[r.kind] += sign * r.size
	if a.used.total() > 0 {
		p.active++
	}
}

// ErrExhausted matches every [*ExhaustedError] in errors.Is.
var ErrExhausted = errors.New("out of memory")

// ExhaustedError reports that an operator which cannot spill needs more memory than its query may use.
type ExhaustedError struct {
	Operator, Remedy string
	// Requested is the size that was refused. Query is the memory of the query's other reservations, Others
	// the memory of other queries, and Limit the most that the query may use. All are in bytes.
	Requested, Query, Others, Limit int64
}

// Error names the operator, the sizes and the remedies.
func (e *ExhaustedError) Error() string { return e.Explain().String() }

// Explain returns the error with its code and its remedy.
func (e *ExhaustedError) Explain() flow.Explanation {
	text := fmt.Sprintf("out of memory: %s needs %s and cannot spill to disk; the query may use %s", e.Operator, megabytes(e.Requested),
		megabytes(e.Limit))
	if e.Query >= 1e6 {
		text += fmt.Sprintf(", of which its other tasks and operators hold %s", megabytes(e.Query))
	}
	if e.Others >= 1e6 {
		text += fmt.Sprintf("; other queries and tables in this process hold %s", megabytes(e.Others))
	}
	remedy := flow.RaiseMemory.Remedy()
	if e.Remedy != "" {
		remedy.After = ", or " + e.Remedy
	}
	return flow.Explanation{Code: flow.CodeOutOfMemory, Parts: []flow.Part{{Text: text}}}.Advise(remedy)
}

// Is reports whether target is ErrExhausted.
func (e *ExhaustedError) Is(target error) bool { return target == ErrExhausted }

func megabytes(n int64) string { return fmt.Sprintf("%.1f MB", float64(n)/1e6) }

type contextKey struct{}

// With returns a context whose jobs reserve their memory in a.
func With(ctx context.Context, a *Account) context.Context {
	return context.WithValue(ctx, contextKey{}, a)
}

// From returns the account of a context, or nil if it has none.
func From(ctx context.Context) *Account {
	a, _ := ctx.Value(contextKey{}).(*Account)
	return a
}

// Reserve calls [Account.Reserve] on the account of a context; an operator passes the context of its task. Jobs without
// an account of their own share one in the [Process] pool.
func Reserve(ctx context.Context, operator, remedy string) *Reservation {
	a := From(ctx)
	if a == nil {
		a = sharedAccount()
	}
	return a.Reserve(operator, remedy)
}

var sharedAccount = sync.OnceValue(func() *Account { return Process().Open(0) })
