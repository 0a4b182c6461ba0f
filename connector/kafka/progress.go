package kafka

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// CommitTo commits the offsets of each completed checkpoint to a consumer group, for tools that monitor consumer lag.
// The job itself resumes from its checkpoints and does not read these offsets. A failure to commit them is logged and
// does not stop the job.
func CommitTo(group string) SourceOption {
	return sourceOption(func(o *sourceOptions) { o.group = group })
}

// progress is the newest offsets that are to be told, and who tells them.
type progress struct {
	wake chan struct{}
	done chan struct{} // closed when nothing is told any more
	mu   struct {
		sync.Mutex
		offsets kadm.Offsets
	}
}

// Committed tells the group's offsets. It does not wait for the brokers: if they are
// slow, offsets in between are left out.
func (r *reader[T]) Committed(_ flow.Epoch, splits []operator.Split) error {
	if r.group == "" || r.client == nil {
		return nil
	}
	var offsets kadm.Offsets
	reading := map[Partition]bool{}
	tell := func(p position) {
		offsets.Add(kadm.Offset{Topic: p.Topic, TopicID: p.ID, Partition: p.Partition, At: p.Next, LeaderEpoch: p.LeaderEpoch})
	}
	for _, s := range splits {
		p, err := parsePosition(s)
		if err != nil {
			return err
		}
		reading[p.partition()] = true
		if !p.Earliest {
			tell(p)
		}
	}
	for _, p := range r.ended {
		if !reading[p.partition()] { // else its end is of a later epoch
			tell(p)
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	if r.told == nil {
		r.told = &progress{wake: make(chan struct{}, 1), done: make(chan struct{})}
		r.poller.Go(func() { r.told.run(r.running, r) })
	}
	r.told.mu.Lock()
	r.told.mu.offsets = offsets
	r.told.mu.Unlock()
	select {
	case r.told.wake <- struct{}{}:
	default:
	}
	return nil
}

// teller is what progress needs of a reader, whatever it reads.
type teller interface {
	tell(context.Context, kadm.Offsets)
}

// run tells offsets until ctx ends, and then those that are left: they are the job's last.
func (p *progress) run(ctx context.Context, to teller) {
	defer close(p.done)
	for more := true; more; {
		select {
		case <-p.wake:
		case <-ctx.Done():
			more = false
			select {
			case <-p.wake:
			default:
				return
			}
		}
		p.mu.Lock()
		offsets := p.mu.offsets
		p.mu.Unlock()
		to.tell(context.WithoutCancel(ctx), offsets)
	}
}

// lastWord is how long the end of a reader waits for the brokers to take the offsets.
const lastWord = 2 * time.Second

// end waits until the last offsets are told, if that does not take long.
func (p *progress) end() {
	if p == nil {
		return
	}
	select {
	case <-p.done:
	case <-time.After(lastWord):
	}
}

func (r *reader[T]) tell(ctx context.Context, offsets kadm.Offsets) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	err := kadm.NewClient(r.client).CommitAllOffsets(ctx, r.group, offsets)
	if err != nil {
		r.ctx.Log.Warn("kafka: committing the consumer group's offsets failed", "group", r.group, "err", err)
	}
}
