package stage

import (
	"errors"
	"fmt"
	"os"
	"sync/atomic"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/operator"
)

// groupInline is the size above which a group is sent as a state-backed iterable to workers that support it. The values
// travel first, in chunks that carry the group's name, and the element has that name as its continuation token. No
// process then holds the whole group in memory, and the worker can iterate over it repeatedly.
const groupInline = 1 << 20

// groupSeq makes group names unique within a process. The names also include the pid.
var groupSeq atomic.Uint64

// largeGroup sends the values of a large group.
type largeGroup struct {
	out   *operator.Output[Chunk]
	name  string // "" if no group is being sent
	data  []byte
	count int32
	batch flow.Batch[Chunk]
}

// add sends concatenated values.
func (r *largeGroup) add(values []byte, count int32) error {
	if r.name == "" {
		r.name = fmt.Sprintf("%d-%d", os.Getpid(), groupSeq.Add(1))
	}
	r.data = append(r.data, values...)
	r.count += count
	if len(r.data) < responseBytes {
		return nil
	}
	return r.flush()
}

func (r *largeGroup) flush() error {
	if len(r.data) == 0 {
		return nil
	}
	r.batch.Values = append(r.batch.Values[:0], Chunk{Data: r.data, Count: r.count, Rest: r.name, Values: true})
	r.data = nil
	r.count = 0
	return sendBatch(r.out, &r.batch)
}

// end completes the group's element, which ends after the key, with a continuation token, and sends it.
func (r *largeGroup) end(element []byte) error {
	if err := r.flush(); err != nil {
		return err
	}
	element = coder.AppendToken(coder.AppendUnknownCount(element), []byte(r.name))
	r.batch.Values = append(r.batch.Values[:0], Chunk{Data: element, Count: 1, Rest: r.name})
	r.name = ""
	return sendBatch(r.out, &r.batch)
}

// largeGroups is the stage feature that serves state-backed iterables. It stores a group's values in a file until the
// bundle with the group's element has ended.
type largeGroups struct {
	o    *stage
	file spillfile.File
	by   map[string][]spillfile.Block
	used []string // the groups whose elements are in the open bundle
}

// store stores some values of a group.
func (r *largeGroups) store(c Chunk) error {
	r.file.Dir = spillfile.Dir{FS: r.o.Batch.FS, Path: r.o.Batch.Dir}
	at, err := r.file.Append(c.Data)
	if err != nil {
		return fmt.Errorf("stage %q: writing a large group: %w", r.o.step.Name, err)
	}
	if r.by == nil {
		r.by = map[string][]spillfile.Block{}
	}
	r.by[c.Rest] = append(r.by[c.Rest], at)
	return nil
}

func (r *largeGroups) close() error {
	r.by = nil
	r.used = nil
	return r.file.Close()
}

// begin implements feature.
func (r *largeGroups) begin(*bundleAttempt) {}

// end deletes the groups that the bundle has used.
func (r *largeGroups) end(*bundleAttempt) error {
	for _, name := range r.used {
		delete(r.by, name)
	}
	r.used = r.used[:0]
	if len(r.by) == 0 {
		return r.close()
	}
	return nil
}

// hold implements feature.
func (r *largeGroups) hold() flow.Time { return flow.MaxTime }

// feed implements feature.
func (r *largeGroups) feed(_, _ flow.Time) error { return nil }

// wake implements feature.
func (r *largeGroups) wake() flow.Time { return flow.MaxTime }

// serve handles a request for the values of a group.
func (r *largeGroups) serve(q *fnapi.StateCall) bool {
	k, ok := q.Request.GetStateKey().GetType().(*fnpb.StateKey_Runner_)
	if !ok {
		return false
	}
	data, next, err := r.page(string(k.Runner.GetKey()), q.Request.GetGet())
	if err != nil {
		q.Fail(fmt.Errorf("stage %q: the values of a group: %w", r.o.step.Name, err))
		return true
	}
	q.Reply(&fnpb.StateResponse{Response: &fnpb.StateResponse_Get{Get: &fnpb.StateGetResponse{Data: data, ContinuationToken: next}}})
	return true
}

// page reads the requested page of a group.
func (r *largeGroups) page(name string, get *fnpb.StateGetRequest) (data, next []byte, err error) {
	pages, ok := r.by[name]
	switch {
	case get == nil:
		return nil, nil, errors.New("they are read-only")
	case !ok:
		return nil, nil, fmt.Errorf("there is no group %q", name)
	}
	n, err := pageOf(get.GetContinuationToken(), len(pages))
	if err != nil || n == len(pages) {
		return nil, nil, err
	}
	if data, err = r.file.Read(pages[n], nil); err != nil {
		return nil, nil, err
	}
	return data, pageToken(n+1, len(pages)), nil
}
