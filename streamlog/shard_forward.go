package streamlog

import (
	"context"
	"errors"
	"maps"

	"github.com/weirflow/weir/streamlog/tenant"
)

// Any shard accepts changes to the definitions and the copied values, and forwards them to the root. Like a client's own
// request, a forwarded one that fails may still take effect.
const (
	createMethod        Method[redefinition, Stream]        = "create"
	alterMethod         Method[redefinition, *Stream]       = "alter"
	deleteMethod        Method[Stream, bool]                = "delete"
	deleteRecordsMethod Method[[]forwardedTruncation, bool] = "delete-records"
	putValuesMethod     Method[valuesChange, bool]          = "put-values"
)

type redefinition struct {
	Old, New Stream
	DryRun   bool
}

type forwardedTruncation struct {
	Partition Partition
	Before    int64
}

func (l *Log) handleForwarded() {
	handleChange(l, createMethod, func(ctx context.Context, r redefinition) (Stream, error) { return l.Create(ctx, r.New, r.DryRun) })
	handleChange(l, alterMethod, l.alterIfUnchanged)
	handleChange(l, deleteMethod, func(ctx context.Context, target Stream) (bool, error) { return true, l.Delete(ctx, target) })
	handleChange(l, deleteRecordsMethod, func(ctx context.Context, all []forwardedTruncation) (bool, error) {
		before := map[Partition]int64{}
		for _, t := range all {
			before[t.Partition] = t.Before
		}
		return true, l.DeleteRecords(ctx, before)
	})
	handleChange(l, putValuesMethod, func(ctx context.Context, c valuesChange) (bool, error) {
		commit, err := l.PutOwnedValues(ctx, c.Namespace, c.Put)
		if err != nil {
			return false, err
		}
		return true, commit.Wait(ctx)
	})
}

// handleChange keeps a deposed root, which cannot commit a change, from refusing it by its outdated state.
func handleChange[Q, A any](l *Log, m Method[Q, A], change func(context.Context, Q) (A, error)) {
	m.Handle(l, func(ctx context.Context, q Q) (A, error) {
		answer, err := change(ctx, q)
		if err != nil {
			if deposed := l.Confirm(ctx); deposed != nil {
				return answer, unanswered(Root, deposed)
			}
		}
		return answer, err
	})
}

// alterIfUnchanged returns the current definition if it is not the one that the sender has changed.
func (l *Log) alterIfUnchanged(ctx context.Context, r redefinition) (current *Stream, _ error) {
	err := l.Alter(ctx, r.Old.Name, r.DryRun, func(st *Stream) error {
		if st.ID != r.Old.ID || st.Partitions != r.Old.Partitions || !maps.Equal(st.Config, r.Old.Config) {
			current = st
			return ErrConflict
		}
		*st = r.New
		return nil
	})
	return current, err
}

func (l *Log) forwardAlter(ctx context.Context, name string, dryRun bool, change func(*Stream) error) error {
	r := redefinition{Old: Stream{Name: name}, DryRun: dryRun} // The first request only fetches the definition.
	for {
		current, err := alterMethod.Call(ctx, l, Root, r)
		if current == nil || !errors.Is(err, ErrConflict) {
			return err
		}
		r.Old = *current
		r.New = *current
		r.New.Config = Config{}
		maps.Copy(r.New.Config, current.Config)
		if err := change(&r.New); err != nil {
			return err
		}
	}
}

func (l *Log) forwardDeleteRecords(ctx context.Context, before map[Partition]int64) error {
	var all []forwardedTruncation
	for name, offset := range before {
		all = append(all, forwardedTruncation{name, offset})
	}
	_, err := deleteRecordsMethod.Call(ctx, l, Root, all)
	return err
}

// forwardValues returns a commit that has already ended.
func (l *Log) forwardValues(ctx context.Context, c valuesChange, token string) (*Commit, error) {
	if _, err := putValuesMethod.Call(tenant.NewContext(ctx, token), l, Root, c); err != nil {
		return nil, err
	}
	commit := &Commit{done: make(chan struct{})}
	commit.finish(nil)
	return commit, nil
}
