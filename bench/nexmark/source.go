package nexmark

import (
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
)

// Source reads events 0, 1, 2 and so on, with their times; how many and how fast is said
// by the options. Each subtask should have a split of its own.
func Source(p *sdk.Pipeline, c Config, opts ...datagen.Option) *sdk.Stream[Event] {
	g := NewGenerator(c)
	opts = append(opts, datagen.Timestamps(func(n int64) sdk.Time { return g.timeOf(g.id(n)) }))
	source := datagen.Fill(g.Fill, opts...)
	if c.Live {
		source = Live[Event]{source}
	}
	return sdk.ReadTimed(p, source, sdk.OutOfOrder[Event](max(g.Bound(), c.Delay), nil), sdk.Name("events"))
}

// Live is a source that does not tell of its end before it is there. So SQL over it works as over a topic.
type Live[T any] struct{ operator.Source[T] }

// Info says that there is no end.
func (l Live[T]) Info() operator.SourceInfo {
	info := l.Source.Info()
	info.Unbounded = true
	return info
}
