// Package tenant divides a bounded table among the tokens that use it, so that one application cannot fill it.
//
// A token may hold a share of what the other tokens leave. A fixed share would not do: two tokens with half each would
// fill the table. The empty token stands for clients without authentication and for entries whose owner is unknown, and
// may hold all that is left.
//
// The types have no locks.
package tenant

import (
	"context"
	"fmt"
	"iter"
	"maps"
)

type contextKey struct{}

// NewContext returns a context whose requests are charged to the token with a name.
func NewContext(ctx context.Context, token string) context.Context {
	return context.WithValue(ctx, contextKey{}, token)
}

// FromContext returns the name of the token that is charged, or "".
func FromContext(ctx context.Context) string {
	token, _ := ctx.Value(contextKey{}).(string)
	return token
}

// Limit is the capacity of a table.
type Limit struct {
	// Table names the table in metrics and errors, and Setting is the configuration key that determines Size, if any.
	Table, Setting string
	Size           int64
	// Share is a percentage.
	Share int
}

// Usage is how much of a table is used. The zero value is empty.
type Usage struct {
	Total   int64
	ByToken map[string]int64
}

// Add charges an amount to a token, or returns a negative one.
func (u *Usage) Add(token string, n int64) {
	if u.ByToken == nil {
		u.ByToken = map[string]int64{}
	}
	u.Total += n
	u.ByToken[token] += n
	if u.ByToken[token] == 0 {
		delete(u.ByToken, token)
	}
}

// Allowance returns how much a token may hold at present.
func (u *Usage) Allowance(l Limit, token string) int64 {
	left := max(l.Size-u.Total+u.ByToken[token], 0)
	if token == "" {
		return left
	}
	return left * int64(l.Share) / 100
}

// Excess returns by how much a token exceeds half of its allowance. While that is positive, its idle entries expire early.
func (u *Usage) Excess(l Limit, token string) int64 {
	return u.ByToken[token] - u.Allowance(l, token)/2
}

// Admit returns an error unless a token may hold so much more.
func (u *Usage) Admit(l Limit, token string, growth int64) error {
	switch {
	case growth <= 0 || u.ByToken[token]+growth <= u.Allowance(l, token):
		return nil
	case l.Setting == "":
		return fmt.Errorf("the token %q may hold %d of the %d in the table %q (streams.limits.token_share)", token, u.Allowance(l, token), l.Size, l.Table)
	case token == "":
		return fmt.Errorf("the table %q has reached its limit of %d (%s)", l.Table, l.Size, l.Setting)
	}
	return fmt.Errorf("the token %q has used its share of the table %q (%s and streams.limits.token_share)", token, l.Table, l.Setting)
}

// Report describes a table at one moment.
type Report struct {
	Limit
	Usage
}

// Report returns a copy of the usage.
func (u *Usage) Report(l Limit) Report { return Report{l, Usage{u.Total, maps.Clone(u.ByToken)}} }

// Ledger has the size in bytes and the owner of each entry of a table. The zero value is empty.
type Ledger struct {
	Usage
	entries map[string]entry
}

type entry struct {
	token string
	size  int64
}

// Cost estimates the memory of an entry with some contents, including its key and its owner.
func Cost(key string, size int64) int64 {
	if size == 0 {
		return 0
	}
	return 192 + 3*int64(len(key)) + size
}

// Owner returns the token of an entry.
func (l *Ledger) Owner(key string) string { return l.entries[key].token }

// Size returns the size of an entry's contents.
func (l *Ledger) Size(key string) int64 { return l.entries[key].size }

// Set replaces an entry. One with neither a token nor a size is deleted.
func (l *Ledger) Set(key, token string, size int64) {
	if l.entries == nil {
		l.entries = map[string]entry{}
	}
	old := l.entries[key]
	l.Add(old.token, -Cost(key, old.size))
	l.Add(token, Cost(key, size))
	if token == "" && size == 0 {
		delete(l.entries, key)
	} else {
		l.entries[key] = entry{token, size}
	}
}

// Grow changes the size of an entry.
func (l *Ledger) Grow(key string, n int64) {
	if n != 0 {
		l.Set(key, l.Owner(key), l.Size(key)+n)
	}
}

// Growth returns what Grow would add to the usage.
func (l *Ledger) Growth(key string, n int64) int64 {
	return Cost(key, l.Size(key)+n) - Cost(key, l.Size(key))
}

// Empty yields the keys that have only an owner.
func (l *Ledger) Empty() iter.Seq[string] {
	return func(yield func(string) bool) {
		for key, e := range l.entries {
			if e.size == 0 && !yield(key) {
				return
			}
		}
	}
}
