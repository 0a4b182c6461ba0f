package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/operator"
)

// merger implements window.Merger for a custom window function, by calling a worker.
type merger struct {
	what string
	step *translate.Merging
	call func(input []byte) ([]byte, error)
}

func newMerger(e *workerCall, step *translate.Merging, task operator.Task) *merger {
	return &merger{what: e.what, step: step, call: func(input []byte) ([]byte, error) { return e.run(task, input) }}
}

// Merge merges the windows of one key. The request's nonce is empty, because each bundle has only one request.
func (m *merger) Merge(windows []window.Window) ([]window.Merged, error) {
	h := coder.Header{Time: coder.MinMillis, Count: 1, Pane: coder.NoPane}
	in := coder.AppendCount(coder.AppendBytes(coder.AppendHeader(nil, &h), nil), len(windows))
	for _, w := range windows {
		in = appendWindow(in, w)
	}
	out, err := m.call(in)
	if err != nil {
		return nil, err
	}
	merged, err := m.read(out)
	if err != nil {
		return nil, fmt.Errorf("%s: its response: %w", m.what, err)
	}
	return merged, nil
}

// read decodes the response: KV<nonce, KV<unmerged windows, iterable<KV<merged window, source windows>>>>.
func (m *merger) read(out []byte) (all []window.Merged, err error) {
	var h coder.Header
	n, err := m.step.Output.ReadHeader(out, &h)
	if err != nil {
		return nil, err
	}
	value := m.step.Output.Part(0)
	_, pair, l, err := value.Split(out[n:])
	if err != nil {
		return nil, err
	}
	if n+l != len(out) {
		return nil, fmt.Errorf("%d trailing bytes after the element", len(out)-n-l)
	}
	_, merged, _, err := value.Part(1).Split(pair)
	if err != nil {
		return nil, err
	}
	list := value.Part(1).Part(1)
	one := list.Part(0)
	_, err = list.Each(merged, func(b []byte) error {
		into, from, _, err := one.Split(b)
		if err != nil {
			return err
		}
		var g window.Merged
		if g.Into, _, err = windowOf(one.Part(0), into); err != nil {
			return err
		}
		all = append(all, g)
		_, err = one.Part(1).Each(from, func(b []byte) error {
			w, _, err := windowOf(one.Part(0), b)
			all[len(all)-1].From = append(all[len(all)-1].From, w)
			return err
		})
		return err
	})
	return all, err
}
