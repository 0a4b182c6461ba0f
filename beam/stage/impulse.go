package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/operator"
)

// impulse is a source of one element without bytes, at the begin of time in the global
// window: what each pipeline of Beam begins with. It has one split.
//
// Without an element it has no split: the source of a flatten of nothing.
type impulse struct{ element []byte }

// impulseSplit is the split's id. It is stored.
const impulseSplit = "impulse"

func newImpulse() impulse {
	h := coder.Header{Time: coder.MinMillis, Count: 1, Pane: coder.NoPane}
	return impulse{coder.AppendBytes(coder.AppendHeader(nil, &h), nil)}
}

func (impulse) Info() operator.SourceInfo {
	return operator.SourceInfo{Kind: "impulse", Assign: operator.AssignOnDemand}
}

func (i impulse) Enumerator() (operator.Enumerator, error) {
	return &oneSplit{id: impulseSplit, dealt: i.element == nil}, nil
}

func (i impulse) Reader(*operator.ReaderContext) (operator.Reader[Chunk], error) {
	return &impulseReader{impulse: i}, nil
}

// impulseReader reads the split, which is whole until it is gone.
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
