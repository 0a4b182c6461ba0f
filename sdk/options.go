package sdk

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Option is an option of any operator: [Name], [ID], [Parallelism], [NoChain].
type Option interface{ operator(*graph.Operator) }

// SourceOption is an option of a source: any [Option], or one of [FailOnBad],
// [SkipBad], [DeadLetterBad].
type SourceOption interface{ source(*sourceOptions) }

// TryOption is an option of an operator whose function may reject records. It accepts the same options as a source.
type TryOption interface{ SourceOption }

type sourceOptions struct {
	common []Option
	bad    operator.BadPolicy
}

type commonOption func(*graph.Operator)

func (f commonOption) operator(o *graph.Operator) { f(o) }
func (f commonOption) source(s *sourceOptions)    { s.common = append(s.common, f) }

// CommonOption is an option that applies to every kind of operator.
type CommonOption interface {
	Option
	SourceOption
}

// Name sets the operator's display name, which is also used to derive its id. Default: the operator's kind.
func Name(name string) CommonOption { return commonOption(func(o *graph.Operator) { o.Name = name }) }

// ID sets the operator's id, like uid in Flink. The id maps state to the operator when a modified pipeline is restored
// from an earlier checkpoint. By default, the id is derived from the operator's kind, name and upstream operators, and
// changes when they do. Every stateful operator should have an explicit id; weir graph lists those that do not.
func ID(id string) CommonOption {
	return commonOption(func(o *graph.Operator) {
		o.ID = flow.OperatorID(id)
		o.UserID = true
	})
}

// Parallelism sets the number of subtasks of the operator. Default: the job's parallelism.
func Parallelism(n int) CommonOption {
	return commonOption(func(o *graph.Operator) { o.Parallelism = n })
}

// NoChain prevents the operator from being chained to its upstream operator.
func NoChain() CommonOption { return commonOption(func(o *graph.Operator) { o.NoChain = true }) }

type badOption struct{ p operator.BadPolicy }

func (b badOption) source(s *sourceOptions) { s.bad = b.p }

// FailOnBad fails the job on the first bad record. It is the default.
func FailOnBad() SourceOption { return badOption{operator.BadPolicy{Mode: operator.BadFail}} }

// SkipBad counts and drops bad records. The job fails when one subtask has more than maxCount bad records, or, after
// its first 1,000 records, when the fraction of bad records exceeds maxShare (0 to 1). A value of 0 disables the limit.
func SkipBad(maxCount int64, maxShare float64) SourceOption {
	return badOption{operator.BadPolicy{Mode: operator.BadSkip, MaxCount: maxCount, MaxShare: maxShare}}
}

// DeadLetterBad counts bad records and sends them to the stream that [DeadLetters] returns. The limits are the same as
// for [SkipBad].
func DeadLetterBad(maxCount int64, maxShare float64) SourceOption {
	return badOption{operator.BadPolicy{Mode: operator.BadDeadLetter, MaxCount: maxCount, MaxShare: maxShare}}
}
