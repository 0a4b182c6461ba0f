package queryable

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"time"

	"github.com/weirflow/weir/api"
)

// cursor is where a scan goes on. All of its pages are of one epoch.
type cursor struct {
	Attempt uint64 `json:"a"`
	Epoch   uint64 `json:"e"`
	Subtask int    `json:"s"`
	Group   int    `json:"g"`
	After   []byte `json:"k"`
	From    []byte `json:"f,omitempty"`
	To      []byte `json:"t,omitempty"`
}

func (c *cursor) String() string {
	text, err := json.Marshal(c)
	if err != nil {
		// The type is ours, and plain.
		panic(err)
	}
	return base64.RawURLEncoding.EncodeToString(text)
}

func parseCursor(text string) (*cursor, error) {
	c := &cursor{}
	data, err := base64.RawURLEncoding.DecodeString(text)
	if err == nil {
		err = json.Unmarshal(data, c)
	}
	if err != nil || c.Epoch == 0 || c.Subtask < 0 || c.Group < 0 {
		return nil, api.Errorf(api.CodeInvalid, "the cursor %.40q is invalid: use the next field of the previous page", text)
	}
	return c, nil
}

// held is for how long tasks keep the epoch of a scan, from its first page on and from each page of theirs.
const held = 2 * time.Minute

// Scan reads up to limit entries of a state, as they were at the newest epoch; from is what the page before has
// returned as next, "" for the first one and behind the last. Only the first one is asked for a range, which may need a look at many other
// keys: a page may have few entries, or none, and a next one all the same.
func (j *Job) Scan(ctx context.Context, name string, keys api.KeyRange, limit int, from string) (k *Known, found *Found, next string, err error) {
	var at *cursor
	if from != "" {
		if at, err = parseCursor(from); err != nil {
			return nil, nil, "", err
		}
	}
	err = j.try(ctx, func(ctx context.Context, t *Table) (err error) {
		if k, err = t.Find(name); err != nil {
			return err
		}
		found, next, err = j.page(ctx, t, k, keys, limit, at)
		return err
	})
	return k, found, next, err
}

func (j *Job) page(ctx context.Context, t *Table, k *Known, keys api.KeyRange, limit int, from *cursor) (*Found, string, error) {
	began, size := time.Now(), 0
	found := &Found{Attempt: t.Attempt, Time: began.UnixMicro(), Entries: make([][]Entry, 1)}
	at := cursor{Attempt: t.Attempt}
	if from != nil {
		at = *from
	} else {
		var err error
		if at.From, at.To, err = k.ends(keys); err == nil {
			at.Epoch, err = j.hold(ctx, t, k)
		}
		if err != nil {
			return nil, "", err
		}
	}
	gone := api.Errorf(api.CodeConflict, "checkpoint %d of job %q is no longer retained", at.Epoch, j.name).WithHint("restart the scan without a cursor")
	if at.Attempt != t.Attempt || at.Subtask >= len(k.places) {
		return nil, "", gone
	}
	found.Epoch = at.Epoch
	for at.Subtask < len(k.places) {
		e, err := j.at.At(ctx, k.places[at.Subtask])
		if err != nil {
			return nil, "", err
		}
		r, err := e.Do(ctx, &Request{Attempt: t.Attempt, At: int64(at.Epoch), Hold: held.Microseconds(), Within: oneTry.Microseconds(),
			Scan: &Scan{Chain: k.Chain, Subtask: at.Subtask, Operator: k.Operator, Name: k.Name, Group: at.Group, After: at.After, Limit: limit - len(found.Entries[0]), From: at.From, To: at.To}})
		switch {
		case err != nil:
			return nil, "", &again{stale: true, why: err.Error()}
		case from != nil && (r.Problem == Unkept || r.Problem == Moved):
			return nil, "", gone
		case r.Problem == Invalid:
			return nil, "", api.Errorf(api.CodeInvalid, "%s", r.Text)
		case r.Problem != "":
			return nil, "", &again{stale: r.Problem == Moved, why: r.Text}
		}
		found.Entries[0] = append(found.Entries[0], r.Entries...)
		for i := range r.Entries {
			size += len(r.Entries[i].Stored) + len(r.Entries[i].Value)
		}
		at.Group = r.Group
		at.After = r.After
		if !r.More {
			at.Subtask++
			at.Group = 0
			at.After = nil
		}
		if full := len(found.Entries[0]) >= limit || size > maxPage || time.Since(began) > oneTry/2; full && at.Subtask < len(k.places) {
			return found, at.String(), nil
		}
	}
	return found, "", nil
}

// hold has all tasks of a state keep the newest epoch that all of them have.
func (j *Job) hold(ctx context.Context, t *Table, k *Known) (uint64, error) {
	epochs := make([]uint64, len(k.places))
	ask := func(i int, at int64) error {
		r, err := j.do(ctx, k.places[i], &Request{Attempt: t.Attempt, At: at, Hold: held.Microseconds(), Scan: &Scan{Chain: k.Chain, Subtask: i}})
		if err == nil {
			epochs[i] = r.Epoch
		}
		return err
	}
	if err := each(len(k.places), func(i int) error { return ask(i, Newest) }); err != nil {
		return 0, err
	}
	newest := uint64(0)
	for _, e := range epochs {
		newest = max(newest, e)
	}
	return newest, each(len(k.places), func(i int) error {
		if epochs[i] == newest {
			return nil
		}
		return ask(i, int64(newest))
	})
}
