package queryable

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// What the HTTP API answers, out of what a [Job] finds.

// States lists what the job can be asked for.
func (j *Job) States(ctx context.Context) (l api.StateList, err error) {
	t, err := j.Table(ctx)
	if err != nil {
		return l, err
	}
	l.Items = []api.StateInfo{}
	for _, k := range t.States {
		l.Items = append(l.Items, k.Info())
	}
	return l, nil
}

// moment reads what a request says of when.
func moment(at string) (int64, error) {
	switch at {
	case "", api.AtNow:
		return Now, nil
	case api.AtEpoch:
		return Newest, nil
	}
	return 0, api.Errorf(api.CodeInvalid, "at %.40q: it must be %s or %s", at, api.AtNow, api.AtEpoch)
}

// Get looks up keys in JSON.
func (j *Job) Get(ctx context.Context, q *api.StateQuery) (a api.StateAnswer, err error) {
	n := 0
	for i := range q.Get {
		n += len(q.Get[i].Keys)
	}
	if n == 0 || n > MaxKeys {
		return a, api.Errorf(api.CodeInvalid, "%d keys: a request must have 1 to %d", n, MaxKeys)
	}
	return j.answer(ctx, q.At, func(t *Table) ([]Keys, error) {
		all := make([]Keys, len(q.Get))
		for i := range q.Get {
			if all[i], err = keysOf(t, &q.Get[i]); err != nil {
				return nil, err
			}
		}
		return all, nil
	})
}

// GetOne looks up one key as people type it: text needs no quotes. part is a map's key or a namespace, "" for all.
func (j *Job) GetOne(ctx context.Context, at, name, key, part string) (api.StateAnswer, error) {
	return j.answer(ctx, at, func(t *Table) ([]Keys, error) {
		k, err := t.Find(name)
		if err != nil {
			return nil, err
		}
		all := Keys{Of: k, Keys: make([][]byte, 1)}
		if all.Keys[0], err = k.encodeKeyWord(key); err != nil {
			return nil, api.Errorf(api.CodeInvalid, "state %s: %v", k.id(), err)
		}
		if part == "" {
			return []Keys{all}, nil
		}
		if k.layout != nil {
			return nil, errWholeKeys(k)
		}
		if k.part == nil {
			return nil, errNoPart(k)
		}
		all.Parts = make([][]byte, 1)
		if all.Parts[0], err = k.part.encodeWord(part); err != nil {
			return nil, api.Errorf(api.CodeInvalid, "state %s: %v", k.id(), err)
		}
		return []Keys{all}, nil
	})
}

func errNoPart(k *Known) error {
	return api.Errorf(api.CodeInvalid, "state %s has one value per key, so it has no map keys or namespaces", k.id())
}

func keysOf(t *Table, g *api.StateGet) (all Keys, err error) {
	k, err := t.Find(g.State)
	if err != nil {
		return all, err
	}
	all = Keys{Of: k, Keys: make([][]byte, len(g.Keys))}
	for i, text := range g.Keys {
		if all.Keys[i], err = k.encodeKey(text); err != nil {
			return all, api.Errorf(api.CodeInvalid, "state %s: %v", k.id(), err)
		}
	}
	parts, other := g.Namespaces, g.MapKeys
	if k.Types.Kind == state.KindMap {
		parts, other = other, parts
	}
	switch {
	case k.layout != nil && len(parts)+len(other) > 0:
		return all, errWholeKeys(k)
	case len(other) > 0 || len(parts) > 0 && k.part == nil:
		if k.part == nil {
			return all, errNoPart(k)
		}
		return all, api.Errorf(api.CodeInvalid, "state %s is a %s: use map keys for map state, and namespaces for other state", k.id(), k.Types.Kind)
	case len(parts) == 0:
		return all, nil
	case len(parts) != len(g.Keys):
		return all, api.Errorf(api.CodeInvalid, "state %s: %d keys, and %d map keys or namespaces: there must be one for each key, or none", k.id(), len(g.Keys), len(parts))
	}
	all.Parts = make([][]byte, len(parts))
	for i, text := range parts {
		if all.Parts[i], err = k.part.encode(text); err != nil {
			return all, api.Errorf(api.CodeInvalid, "state %s: %v", k.id(), err)
		}
	}
	return all, nil
}

func (j *Job) answer(ctx context.Context, at string, which func(*Table) ([]Keys, error)) (a api.StateAnswer, err error) {
	when, err := moment(at)
	if err != nil {
		return a, err
	}
	var keys []Keys
	found, err := j.Look(ctx, when, func(t *Table) ([]Keys, error) {
		keys, err = which(t)
		return keys, err
	})
	if err != nil {
		return a, err
	}
	a = j.head(found)
	for i := range keys {
		k := &keys[i]
		s, err := k.Of.entries(found.Entries[i], func(e *Entry) []byte { return k.Keys[e.Key] })
		if err != nil {
			return a, err
		}
		a.States = append(a.States, s)
	}
	return a, nil
}

func (j *Job) head(f *Found) api.StateAnswer {
	return api.StateAnswer{Job: j.name, Attempt: f.Attempt, Epoch: f.Epoch, Time: f.Time}
}

// Page is a page of a scan.
func (j *Job) Page(ctx context.Context, name string, keys api.KeyRange, limit int, from string) (a api.StateAnswer, err error) {
	if limit = cmp.Or(limit, 100); limit < 1 || limit > MaxKeys {
		return a, api.Errorf(api.CodeInvalid, "a limit of %d: it must be 1 to %d", limit, MaxKeys)
	}
	k, found, next, err := j.Scan(ctx, name, keys, limit, from)
	if err != nil {
		return a, err
	}
	a = j.head(found)
	a.Next = next
	now := flow.TimeOf(time.Now())
	kept := found.Entries[0][:0]
	_, expires := k.Types.Plain()
	for _, e := range found.Entries[0] {
		if expires {
			at, value, err := state.Expiry(e.Value)
			if err != nil {
				return a, fmt.Errorf("state %s: a value: %w", k.id(), err)
			}
			e.Expires = int64(at)
			e.Value = value
			if at <= now {
				continue
			}
		}
		kept = append(kept, e)
	}
	s, err := k.entries(kept, func(e *Entry) []byte { return e.Stored })
	a.States = []api.StateEntries{s}
	return a, err
}

// entries turns entries into JSON. What is behind the key that keyOf gives is their part.
func (k *Known) entries(all []Entry, keyOf func(*Entry) []byte) (s api.StateEntries, err error) {
	s = api.StateEntries{Operator: k.Operator, Name: k.Name, Kind: k.Types.Kind.String(), Entries: make([]api.StateEntry, len(all))}
	var text []byte // of all
	// cut appends the JSON of a value, and returns it.
	cut := func(j interface {
		Append(dst, src []byte) (out, rest []byte, err error)
	}, src []byte) (json.RawMessage, []byte) {
		if err != nil {
			return nil, nil
		}
		at := len(text)
		var rest []byte
		text, rest, err = j.Append(text, src)
		return text[at:len(text):len(text)], rest
	}
	for i := range all {
		e, to := &all[i], &s.Entries[i]
		var rest []byte
		to.Key, rest = cut(k.keys, keyOf(e))
		key := keyOf(e)[:len(keyOf(e))-len(rest)]
		if e.Part != nil {
			rest = e.Part
		}
		if k.parts != nil {
			part, _ := cut(k.parts, rest)
			if k.Types.Kind == state.KindMap {
				to.MapKey = part
			} else {
				to.Namespace = part
			}
		}
		to.Value, _ = cut(k.values, e.Value)
		if k.layout != nil && err == nil {
			err = k.showColumns(to, key, rest, e.Value)
		}
		if e.Expires != 0 {
			to.Expires = flow.Time(e.Expires).String()
		}
	}
	if err != nil {
		return s, fmt.Errorf("an entry of state %s: %w", k.id(), err)
	}
	return s, nil
}

var (
	calls   = sync.OnceValue(codecOf[api.StateCall])
	answers = sync.OnceValue(codecOf[api.StateReply])
)

// Call answers a program that knows the types: an encoded api.StateCall by an encoded api.StateReply, which is appended
// to dst. spend is asked whether so many keys may be looked up.
func (j *Job) Call(ctx context.Context, dst, call []byte, spend func(keys int) error) ([]byte, error) {
	var c api.StateCall
	if rest, err := calls().Decode(call, &c); err != nil || len(rest) > 0 {
		return dst, api.Errorf(api.CodeInvalid, "cannot decode the call: %v, %d trailing bytes", err, len(rest))
	}
	if err := spend(len(c.Keys)); err != nil {
		return dst, err
	}
	r, err := j.call(ctx, &c)
	if err != nil {
		return dst, err
	}
	return answers().AppendNamed(dst, r), nil
}

func (j *Job) call(ctx context.Context, c *api.StateCall) (*api.StateReply, error) {
	if len(c.Keys) == 0 || len(c.Keys) > MaxKeys || len(c.Parts) > 0 && len(c.Parts) != len(c.Keys) {
		return nil, api.Errorf(api.CodeInvalid, "%d keys and %d map keys or namespaces: a request must have 1 to %d keys", len(c.Keys), len(c.Parts), MaxKeys)
	}
	when, err := moment(c.At)
	if err != nil {
		return nil, err
	}
	var of *Known
	found, err := j.Look(ctx, when, func(t *Table) (_ []Keys, err error) {
		if of, err = t.Find(c.State); err != nil {
			return nil, err
		}
		return []Keys{{Of: of, Keys: c.Keys, Parts: c.Parts}}, nil
	})
	if err != nil {
		return nil, err
	}
	return found.reply(of, c), nil
}

// reply is what a program gets that knows the types.
func (f *Found) reply(of *Known, c *api.StateCall) *api.StateReply {
	r := &api.StateReply{Attempt: f.Attempt, Epoch: f.Epoch, Time: f.Time, Sum: of.Sum, Entries: make([]api.StateItem, len(f.Entries[0]))}
	if c.Known != of.Sum {
		r.Types = of.Told
	}
	for i, e := range f.Entries[0] {
		r.Entries[i] = api.StateItem{Key: e.Key, Part: e.Part, Value: e.Value, Expires: e.Expires}
	}
	return r
}
