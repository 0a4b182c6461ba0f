package beam_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/apache/beam/sdks/v2/go/pkg/beam"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/register"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
	beamtest "github.com/weirflow/weir/internal/test/kit/beam"
)

// dice gives another answer each time.
func dice(s string) string { return fmt.Sprintf("%s %d", s, rand.Uint64()) }

func init() { register.Function1x1(dice) }

// wantStable has functions of a type want stable input.
func wantStable(name string) func(*pipepb.Pipeline) error {
	return func(p *pipepb.Pipeline) error {
		p.Requirements = append(p.Requirements, urn.RequiresStableInput)
		for _, t := range p.GetComponents().GetTransforms() {
			if t.GetSpec().GetUrn() != urn.ParDo || !strings.Contains(t.GetUniqueName(), name) {
				continue
			}
			var do pipepb.ParDoPayload
			err := proto.Unmarshal(t.GetSpec().GetPayload(), &do)
			if err != nil {
				return err
			}
			do.RequiresStableInput = true
			if t.Spec.Payload, err = proto.Marshal(&do); err != nil {
				return err
			}
		}
		return nil
	}
}

// A function that wants stable input sees the same elements however often the job fails, although
// what makes them would make others.
func TestStableInput(t *testing.T) {
	for _, parallelism := range []int{1, 3} {
		t.Run(fmt.Sprint(parallelism), func(t *testing.T) {
			const ticks = 12
			j := &beamtest.Job{Pipeline: beam.NewPipeline(), Parallelism: parallelism, Ticks: ticks, Change: wantStable("tap")}
			_, restarts := durable(t, j)
			var (
				mu     sync.Mutex
				seen   = map[string]string{}
				failed atomic.Int32
			)
			j.Hook = func(s string) error {
				mu.Lock()
				defer mu.Unlock()
				k, v, _ := strings.Cut(s, " ")
				if was, ok := seen[k]; ok && was != v {
					t.Errorf("element %s was %s, and is %s", k, was, v)
				}
				seen[k] = v
				return nil
			}
			// The source fails as soon as the function has had the newest element.
			j.Tick = func(i int) (bool, error) {
				mu.Lock()
				_, had := seen[fmt.Sprint(i-1)]
				mu.Unlock()
				if i%4 == 3 && had && failed.CompareAndSwap(int32(i/4), int32(i/4)+1) {
					return false, errors.New("the source has failed")
				}
				return had || i == 0, nil
			}
			s := j.Pipeline.Root()
			rolled := beam.ParDo(s, dice, beam.ParDo(s, number, beam.Impulse(s)))
			beam.ParDo(s, tap, rolled)
			run(t, j)
			if len(seen) != ticks || restarts.Load() != 3 {
				t.Errorf("%d elements, %d restarts", len(seen), restarts.Load())
			}
		})
	}
}
