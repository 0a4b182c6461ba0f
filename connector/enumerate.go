package connector

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

// enumerator is the job's side of a source.
type enumerator struct {
	*settings
	list func(context.Context) ([]operator.Split, error)
	// known are the splits that were found, and whether they were read to their ends. One that is at its end is forgotten
	// when it is listed no more.
	known  map[string]bool
	listed bool
	silent time.Time // since when List fails
}

func newEnumerator(s *settings, list func(context.Context) ([]operator.Split, error)) *enumerator {
	return &enumerator{settings: s, list: list, known: map[string]bool{}}
}

func (e *enumerator) Discover(ctx context.Context) (operator.Discovery, error) {
	if e.listed && e.relist == 0 {
		return operator.Discovery{Done: true}, nil
	}
	d := operator.Discovery{Done: e.relist == 0, After: e.relist}
	found, err := call(ctx, "List", e.timeout, e.list)
	switch {
	case err == nil:
		d.Splits, err = e.fresh(found)
		e.listed = true
		e.silent = time.Time{}
		return d, err
	case !e.listed || ctx.Err() != nil || !mends(err):
		return operator.Discovery{}, fmt.Errorf("%s: listing splits: %w", e.kind, external(err))
	case e.silent.IsZero():
		e.silent = time.Now()
	case time.Since(e.silent) > e.patience:
		return operator.Discovery{}, fmt.Errorf("%s: listing splits is still failing after %v: %w", e.kind, e.patience, external(err))
	}
	// Readers go on with what they have.
	d.After = max(min(e.relist, 5*time.Second), pauseOf(err))
	return d, nil
}

func (e *enumerator) fresh(found []operator.Split) ([]operator.Split, error) {
	seen := make(map[string]bool, len(found))
	var fresh []operator.Split
	for _, s := range found {
		if s.ID == "" || seen[s.ID] {
			return nil, &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("%s: List returned a split with the id %q, which is empty or not unique", e.kind, s.ID)}
		}
		seen[s.ID] = true
		if _, ok := e.known[s.ID]; !ok {
			e.known[s.ID] = false
			fresh = append(fresh, s)
		}
	}
	maps.DeleteFunc(e.known, func(id string, finished bool) bool { return finished && !seen[id] })
	return fresh, nil
}

func (e *enumerator) Finished(ids []string) {
	for _, id := range ids {
		if _, ok := e.known[id]; ok {
			e.known[id] = true
		}
	}
}

// found is what an enumerator keeps.
type found struct {
	Listed   bool     `msgpack:"listed"`
	Reading  []string `msgpack:"reading,omitempty"`
	Finished []string `msgpack:"finished,omitempty"`
}

// Snapshot names the splits also where they are listed once: a changed program may list again, and must know them then.
func (e *enumerator) Snapshot() ([]byte, error) {
	f := found{Listed: e.listed}
	for _, id := range slices.Sorted(maps.Keys(e.known)) {
		if e.known[id] {
			f.Finished = append(f.Finished, id)
		} else {
			f.Reading = append(f.Reading, id)
		}
	}
	return msgpack.Marshal(&f)
}

func (e *enumerator) Restore(data []byte) error {
	var f found
	if err := unpack.Unmarshal(data, &f); err != nil {
		return fmt.Errorf("%s: restoring the list of splits: %w", e.kind, err)
	}
	e.listed = f.Listed
	for _, id := range f.Reading {
		e.known[id] = false
	}
	for _, id := range f.Finished {
		e.known[id] = true
	}
	return nil
}

func (*enumerator) Close() error { return nil }

// external makes a failure of the outside of what nobody has classified.
func external(err error) error {
	if _, ok := errors.AsType[*flow.Failure](err); ok {
		return err
	}
	return &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: err}
}
