package beam_test

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/apache/beam/sdks/v2/go/pkg/beam"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/register"

	beamtest "github.com/weirflow/weir/internal/test/kit/beam"
)

// closing emits what it got when its bundle ends, if the test lets it.
type closing struct{ held []string }

func (f *closing) StartBundle(func(string)) { f.held = nil }

func (f *closing) ProcessElement(w string, _ func(string)) { f.held = append(f.held, w) }

func (f *closing) FinishBundle(emit func(string)) error {
	for _, w := range f.held {
		emit(w)
	}
	return beamtest.Call("end")
}

func init() {
	register.DoFn2x0[string, func(string)](&closing{})
}

// A bundle that fails in its end has put out nothing, and is tried again.
func TestFinishBundle(t *testing.T) {
	forms(t, func(t *testing.T, j *beamtest.Job) {
		s := j.Pipeline.Root()
		collect(s, beam.ParDo(s, &closing{}, beam.Reshuffle(s, beam.ParDo(s, manyWords, beam.Impulse(s)))))
		var failed atomic.Int32
		j.Hook = func(string) error {
			if failed.Add(1) <= 2 {
				return errors.New("not yet")
			}
			return nil
		}
		got := run(t, j)
		n := 0
		for _, times := range got {
			n += times
		}
		if n != many || failed.Load() < 3 {
			t.Errorf("%d words, %d ends", n, failed.Load())
		}
	})
}
