package stage

import (
	"context"
	"fmt"

	"github.com/weirflow/weir/operator"
)

// oneSplit is the enumerator of a source with a single split, which is assigned once.
type oneSplit struct {
	id       string
	assigned bool
}

func (e *oneSplit) Discover(context.Context) (operator.Discovery, error) {
	d := operator.Discovery{Done: true}
	if !e.assigned {
		e.assigned = true
		d.Splits = []operator.Split{{ID: e.id, Size: 1}}
	}
	return d, nil
}

func (*oneSplit) Finished([]string) {}

func (e *oneSplit) Snapshot() ([]byte, error) {
	if e.assigned {
		return []byte{1}, nil
	}
	return []byte{0}, nil
}

func (e *oneSplit) Restore(data []byte) error {
	if len(data) != 1 || data[0] > 1 {
		return fmt.Errorf("stage: the state of a single-split source is %x, and must be one byte, 0 or 1", data)
	}
	e.assigned = data[0] == 1
	return nil
}

func (*oneSplit) Close() error { return nil }
