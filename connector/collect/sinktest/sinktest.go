// Package sinktest is a test harness for connectors: it drives a sink as a job would, without running a job.
//
// A [Job] takes its sink through attempts and checkpoints (epochs) in the same order as the engine. At the start of an
// attempt the latest completed checkpoint is committed again, then leftovers are removed, and then the writers are
// created. The records of a checkpoint are written and pre-committed; the checkpoint is then recorded in the manifest
// and finally committed to the sink. Any error fails the attempt, and the next attempt resumes from the manifest.
// [Survive] runs these steps with seeded random failures and checks the outcome for each record.
//
// All methods must be called from the test's goroutine.
package sinktest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
)

// Job is a simulated job that drives a sink.
type Job[T any] struct {
	Name    flow.JobID
	Staging *Staging
	// Subtasks is the number of writers; 0 means 1.
	Subtasks int
	// Attempt is the number of the latest attempt.
	Attempt flow.Attempt
	// Epoch is the latest checkpoint in the manifest, and Prepared is the pre-commit data of its writers.
	Epoch    flow.Epoch
	Prepared [][]byte
	// Total is the committer's state in that checkpoint, if the committer is an [operator.Totaler].
	Total []byte
	// BeforeManifest can fail a checkpoint that is pre-committed but not yet in the manifest. BeforeCommit can fail one
	// that is in the manifest but not yet committed to the sink.
	BeforeManifest, BeforeCommit func() error
	// Policy is the bad-record policy for records that the sink rejects.
	Policy operator.BadPolicy

	// Said holds the notices that the committers have reported to the user.
	Said []string
	// Bad holds the records that the writers have rejected, unless Policy fails the job.
	Bad []operator.BadRecord

	Committer operator.Committer
	writers   []operator.Writer[T]
}

// Start begins an attempt.
func (j *Job[T]) Start(ctx context.Context, sink operator.Sink[T]) error {
	j.Stop()
	j.Attempt++
	log := slog.New(slog.DiscardHandler)
	c, err := sink.Committer(&operator.CommitterContext{
		Job: j.Name, Attempt: j.Attempt, Operator: "out", Name: "out", Staging: j.Staging, Log: log,
		Anew: j.Epoch == 0, Tell: func(text string) { j.Said = append(j.Said, text) }, Bad: j.Policy,
	})
	if err != nil {
		return err
	}
	j.Committer = c
	if t, ok := c.(operator.Totaler); ok {
		if err := t.Resume(j.Total); err != nil {
			return fmt.Errorf("restoring the committer's state: %w", err)
		}
	}
	if j.Epoch > 0 && len(j.Prepared) > 0 {
		if err := c.Commit(ctx, j.Epoch, j.Prepared); err != nil {
			return fmt.Errorf("repeating the commit of checkpoint %d: %w", j.Epoch, err)
		}
	}
	if r, ok := c.(operator.Recoverer); ok {
		if err := r.Recover(ctx, j.Epoch); err != nil {
			return fmt.Errorf("recovering: %w", err)
		}
	}
	for i := range max(j.Subtasks, 1) {
		w, err := sink.Writer(&operator.WriterContext{
			Context: ctx, Job: j.Name, Attempt: j.Attempt, Operator: "out", Name: "out", Subtask: i, Parallelism: max(j.Subtasks, 1),
			Log: log, Metrics: &obs.Operator{}, Now: func() flow.Time { return 0 }, WakeAt: func(flow.Time) {}, Staging: j.Staging, Bad: j.refuse, Restored: j.Epoch,
		})
		if err != nil {
			return err
		}
		j.writers = append(j.writers, w)
	}
	return nil
}

func (j *Job[T]) refuse(rec operator.BadRecord) error {
	j.Bad = append(j.Bad, rec)
	return j.Policy.Check(rec, int64(len(j.Bad)), 0)
}

// Write distributes values to the writers round-robin.
func (j *Job[T]) Write(values ...T) error {
	for i, v := range values {
		if err := j.writers[i%len(j.writers)].Write(&flow.Batch[T]{Values: []T{v}}); err != nil {
			return err
		}
	}
	return nil
}

// End takes a checkpoint of the records that Write has written. It reports whether the checkpoint is in the manifest,
// in which case it will eventually be committed regardless of the error.
func (j *Job[T]) End(ctx context.Context) (bool, error) {
	e := j.Epoch + 1
	var prepared [][]byte
	for _, w := range j.writers {
		p, err := w.Prepare(flow.Barrier{Epoch: e})
		if err != nil {
			return false, err
		}
		if p != nil {
			prepared = append(prepared, p)
		}
	}
	if j.BeforeManifest != nil {
		if err := j.BeforeManifest(); err != nil {
			return false, err
		}
	}
	if t, ok := j.Committer.(operator.Totaler); ok {
		total, err := t.Total()
		if err != nil {
			return false, err
		}
		j.Total = total
	}
	j.Epoch = e
	j.Prepared = prepared
	if len(prepared) == 0 {
		return true, nil
	}
	if j.BeforeCommit != nil {
		if err := j.BeforeCommit(); err != nil {
			return true, err
		}
	}
	return true, j.Committer.Commit(ctx, e, prepared)
}

// backup returns a stopped job with a copy of the state.
func (j *Job[T]) backup() Job[T] {
	return Job[T]{Name: j.Name, Staging: j.Staging, Attempt: j.Attempt, Epoch: j.Epoch, Prepared: j.Prepared, Total: j.Total}
}

// Stop ends the attempt as a failure does: everything that is not in the manifest is discarded.
func (j *Job[T]) Stop() {
	for _, w := range j.writers {
		_ = w.Close()
	}
	if j.Committer != nil {
		_ = j.Committer.Close()
	}
	j.writers = nil
	j.Committer = nil
}

// Staging is an operator.Staging in memory.
type Staging struct {
	files map[string][]byte
	next  int
	// Damage is called with the contents of each file that is opened, and may corrupt them.
	Damage func(data []byte) []byte
	// Unchecked disables checksum verification, so that the reader must detect corruption itself.
	Unchecked bool
}

var _ operator.Staging = (*Staging)(nil)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Files returns the number of stored files.
func (s *Staging) Files() int { return len(s.files) }

// Create creates a staged file.
func (s *Staging) Create(_ context.Context, name string) (operator.StagedWriter, error) {
	return &stagedWriter{s: s, name: name}, nil
}

// Open opens a staged file for reading.
func (s *Staging) Open(_ context.Context, f checkpoint.File) (io.ReadCloser, error) {
	data, ok := s.files[f.Blob]
	if !ok {
		return nil, fmt.Errorf("sinktest: there is no staged file %q", f.Blob)
	}
	data = bytes.Clone(data)
	if s.Damage != nil {
		data = s.Damage(data)
	}
	r := &stagedReader{Reader: bytes.NewReader(data)}
	if !s.Unchecked && crc32.Checksum(data, castagnoli) != f.CRC {
		r.end = fmt.Errorf("%w: the staged file does not match its checksum", checkpoint.ErrCorrupt)
	}
	return r, nil
}

type stagedReader struct {
	*bytes.Reader
	end error
}

// WriteTo is left out: the error must come.
func (r *stagedReader) WriteTo(w io.Writer) (int64, error) {
	return io.Copy(w, struct{ io.Reader }{r})
}

func (r *stagedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err == io.EOF && r.end != nil {
		err = r.end
	}
	return n, err
}

func (*stagedReader) Close() error { return nil }

type stagedWriter struct {
	s    *Staging
	name string
	buf  bytes.Buffer
	done bool
}

func (w *stagedWriter) Write(p []byte) (int, error) { return w.buf.Write(p) }

func (w *stagedWriter) Commit() (checkpoint.File, error) {
	if w.done {
		return checkpoint.File{}, errors.New("sinktest: the staged file is already closed")
	}
	w.done = true
	if w.s.files == nil {
		w.s.files = map[string][]byte{}
	}
	w.s.next++
	f := checkpoint.File{Name: w.name, Blob: fmt.Sprintf("%s-%d", w.name, w.s.next), Size: int64(w.buf.Len()), CRC: crc32.Checksum(w.buf.Bytes(), castagnoli)}
	w.s.files[f.Blob] = w.buf.Bytes()
	return f, nil
}

func (w *stagedWriter) Abort() { w.done = true }
