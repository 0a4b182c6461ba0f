package queryable

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/frames"
	"github.com/weirflow/weir/state"
)

// scan reads a page of a state at an epoch.
func scan(ctx context.Context, run *Running, q *Request, r *Reply) error {
	s := q.Scan
	t := run.Tasks[flow.TaskID{Chain: flow.ChainID(s.Chain), Subtask: s.Subtask}]
	switch {
	case t == nil:
		return refuse(Moved, "task %s/%d does not run here", s.Chain, s.Subtask)
	case q.At == Now:
		return refuse(Invalid, "a scan must read a checkpoint")
	case s.Limit < 0 || s.Limit > MaxKeys:
		return refuse(Invalid, "a page has at most %d entries", MaxKeys)
	}
	e, v, err := t.View(flow.Epoch(max(q.At, 0)), time.Duration(q.Hold)*time.Microsecond)
	if err != nil {
		return err
	}
	r.Epoch = uint64(e)
	if s.Limit == 0 {
		return nil // only to hold the epoch
	}
	var keys *span
	if s.From != nil || s.To != nil {
		_, of, err := run.find(ctx, s.Chain, s.Subtask, s.Operator, s.Name)
		if err == nil {
			keys, err = newSpan(newKeyType(of.Schema().Key), s.From, s.To)
		}
		if err != nil {
			return err
		}
	}
	p := &page{ctx: ctx, r: r, limit: s.Limit, keys: keys, until: time.Now().Add(longestLook)}
	groups, after := v.KeyGroups(), s.After
	if flow.KeyGroup(s.Group) < groups.First {
		after = nil
	}
	for g := max(groups.First, flow.KeyGroup(s.Group)); g < groups.End && !r.More; g++ {
		p.group = int(g)
		p.after = after
		err := v.Each(state.Descriptor{Operator: flow.OperatorID(s.Operator), Name: s.Name}, g, nil, after, p.take)
		if err = errors.Join(err, p.err); err != nil {
			return err
		}
		after = nil
	}
	return nil
}

// longestLook is how long a task's entries are looked at for a page, where few are in the range that is wanted.
const longestLook = 200 * time.Millisecond

// page is one of a scan that is being filled.
type page struct {
	ctx    context.Context
	r      *Reply
	limit  int
	keys   *span // nil for all
	until  time.Time
	looked int

	group int
	after []byte // the entry that was looked at last
	skip  []byte // memory for it
	size  int
	err   error
}

// take looks at an entry, which is lent. It reports whether there is room for more.
func (p *page) take(key, value []byte) bool {
	if p.after != nil && bytes.Equal(key, p.after) {
		return true
	}
	p.looked++
	if p.r.More = len(p.r.Entries) == p.limit || p.size > maxPage || p.looked%1024 == 0 && time.Now().After(p.until); p.r.More {
		p.r.Group = p.group
		p.r.After = p.after
		return false
	}
	if p.keys != nil {
		in, err := p.keys.has(key)
		p.err = err
		if err != nil || !in {
			p.skip = append(p.skip[:0], key...)
			p.after = p.skip
			return err == nil
		}
	}
	own := append(append(make([]byte, 0, len(key)+len(value)), key...), value...)
	p.after = own[:len(key):len(key)]
	p.r.Entries = append(p.r.Entries, Entry{Group: p.group, Stored: p.after, Value: own[len(key):]})
	p.size += len(own)
	if !frames.Hold(p.ctx, len(own)) {
		p.err = frames.ErrFull
	}
	return p.err == nil
}
