package store_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/move"
	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/test/kit/takeover"
)

// historyJob stores its history in a file of each checkpoint.
type historyJob struct {
	job     *store.Job
	attempt flow.Attempt
}

func openHistory(t *testing.T, st store.Storage) (takeover.Writer, []string, error) {
	j := store.OpenJob(st, "job", store.JobOptions{Retain: 1, Retry: store.RetryPolicy{Pause: 1}})
	attempt, m, err := j.Claim(t.Context(), 0)
	var text []byte
	if m != nil {
		text, err = store.ReadAll(t.Context(), st, m.Tasks[0].Keyed.Files[0].Blob)
	}
	return historyJob{j, attempt}, strings.Fields(string(text)), err
}

func (h historyJob) Commit(ctx context.Context, history []string) error {
	u := h.job.Task(flow.TaskID{Chain: "c"}, h.attempt, nil).Begin(ctx, flow.Epoch(len(history)))
	w, err := u.Create("history")
	if err != nil {
		return err
	}
	_, err = io.WriteString(w, strings.Join(history, " "))
	err = errors.Join(err, w.Close())
	files, _, uploadErr := u.Done()
	if err := errors.Join(err, uploadErr); err != nil {
		return err
	}
	return h.job.Commit(ctx, &checkpoint.Manifest{Job: "job", Attempt: uint64(h.attempt), Epoch: uint64(len(history)),
		Tasks: []checkpoint.TaskSnapshot{{Chain: "c", Keyed: &checkpoint.Keyed{Form: 1, Files: files}}}})
}

func (h historyJob) Truncate(ctx context.Context) error {
	_, err := h.job.Collect(ctx)
	return err
}

func (h historyJob) Confirm(ctx context.Context) error { return h.job.CheckClaim(ctx) }

func TestTakeover(t *testing.T) {
	takeover.Run(t, takeover.Subject{Open: openHistory, Fenced: store.ErrFenced, Requests: 3}) // the file, the entry and a listing
}

func TestTakeoverWithAppends(t *testing.T) {
	takeover.Run(t, takeover.Subject{Open: openHistory, Fenced: store.ErrFenced, Appends: true, Requests: 2})
}

func TestMoves(t *testing.T) {
	takeover.RunMoves(t, takeover.Subject{Open: openHistory}, move.Job("job"))
}

func TestCollectionDoesNotList(t *testing.T) {
	st := storetest.NewFaulty(store.NewMem(vfs.Default), 1, storetest.Faults{})
	b := &book{t: t, j: store.OpenJob(st, "job", store.JobOptions{Retain: 1})}
	b.claim()
	for e := range uint64(3) {
		b.must(b.commit(e+1, 10))
		before := st.Counts()["list"]
		done, err := b.j.Collect(t.Context())
		b.must(err)
		if lists := st.Counts()["list"] - before; done.Entries != 1 || e > 0 && lists > 0 {
			t.Errorf("collection %d has removed %+v with %d listings", e, done, lists)
		}
	}
}
