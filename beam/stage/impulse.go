package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/operator"
)

// impulse is the source of Beam's Impulse, with which every pipeline starts: one empty element at the minimum timestamp
// in the global window. It has one split.
//
// An impulse without an element has no split, and is the source of a Flatten without inputs.
type impulse struct{ element []byte }

// impulseSplit is the split's id. It is stored in checkpoints.
const impulseSplit = "impulse"

func newImpulse() impulse {
	h := coder.Header{Time: coder.MinMillis, Count: 1, Pane: coder.NoPane}
	return impulse{coder.AppendBytes(coder.AppendHeader(nil, &h), nil)}
}

func (impulse) Info() operator.SourceInfo {
	return operator.SourceInfo{Kind: "impulse", Assign: operator.AssignOnDemand}
}

func (i impulse) Enumerator() (operator.Enumerator, error) {
	return &oneSplit{id: impulseSplit, assigned: i.element == nil}, nil
}

func (i impulse) Reader(*operator.ReaderContext) (operator.Reader[Chunk], error) {
	return &impulseReader{impulse: i}, nil
}

// impulseReader reads the split in a single step, so it has no position.
type impulseReader struct {
	impulse
	has bool
}

func (r *impulseReader) Add(s operator.Split) error {
	if s.ID != impulseSplit {
		return fmt.Errorf("stage: an impulse has no split %q", s.ID)
	}
	r.has = true
	return nil
}

func (r *impulseReader) Read(into *operator.Records[Chunk], _ int) (operator.Status, error) {
	if !r.has {
		return operator.WaitForWake, nil
	}
	r.has = false
	into.Values = append(into.Values, Chunk{Data: r.element, Count: 1})
	into.Split = impulseSplit
	into.Done = true
	into.Progress = 1
	return operator.More, nil
}

func (*impulseReader) Where() string { return "the impulse" }

func (r *impulseReader) Snapshot() ([]operator.Split, error) {
	if !r.has {
		return nil, nil
	}
	return []operator.Split{{ID: impulseSplit, Size: 1}}, nil
}

func (*impulseReader) Pause(string, bool) {}

func (*impulseReader) Close() error { return nil }
