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

// A group whose values are more than groupInline goes to workers that can ask for them without
// its values: these come first, in chunks that name their group, and the element has the name as
// its token. So nobody has all of the group in memory, and it may be read again and again.
const groupInline = 1 << 20

// uniqueNames makes the names of groups differ within a process; the process is part of them.
var uniqueNames atomic.Uint64

// largeGroup is the values of a large group on their way.
type largeGroup struct {
	out   *operator.Output[Chunk]
	name  string // "" while there is none
	data  []byte
	count int32
	batch flow.Batch[Chunk]
}

// add sends on values, one behind the other.
func (r *largeGroup) add(values []byte, count int32) error {
	if r.name == "" {
		r.name = fmt.Sprintf("%d-%d", os.Getpid(), uniqueNames.Add(1))
	}
	r.data = append(r.data, values...)
	r.count += count
	if len(r.data) < answerBytes {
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
	err := r.out.Send(&r.batch)
	r.batch.Reset()
	return err
}

// end sends the element of the group, which is complete up to its values.
func (r *largeGroup) end(element []byte) error {
	if err := r.flush(); err != nil {
		return err
	}
	element = coder.AppendToken(coder.AppendUnknownCount(element), []byte(r.name))
	r.batch.Values = append(r.batch.Values[:0], Chunk{Data: element, Count: 1, Rest: r.name})
	r.name = ""
	err := r.out.Send(&r.batch)
	r.batch.Reset()
	return err
}

// largeGroups has the values of large groups that a stage has: a part of it. They lie in a file until
// the bundle has ended that has their elements.
type largeGroups struct {
	o    *stage
	file spillfile.File
	by   map[string][]spillfile.Block
	used []string // by elements of the bundle that is open
}

// keep takes some values of a group.
func (r *largeGroups) keep(c Chunk) error {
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

// begin is of part.
func (r *largeGroups) begin(*try) {}

// end is of part.
func (r *largeGroups) end(*try) error {
	for _, name := range r.used {
		delete(r.by, name)
	}
	r.used = r.used[:0]
	if len(r.by) == 0 {
		return r.close()
	}
	return nil
}

// hold is of part.
func (r *largeGroups) hold() flow.Time { return flow.MaxTime }

// feed is of part.
func (r *largeGroups) feed(_, _ flow.Time) error { return nil }

// wake is of part.
func (r *largeGroups) wake() flow.Time { return flow.MaxTime }

// answer is of part.
func (r *largeGroups) answer(q *fnapi.StateCall) bool {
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

// page reads the piece of a group that a worker asks for.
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
