package sdk

import "github.com/weirflow/weir/operator"

// Replication is a source with the sink that understands its records, as replicate.Tables returns it.
type Replication[T any] interface {
	Validate() error
	Source() operator.Source[T]
	Sink() operator.Sink[T]
}

// Replicate adds the replication of a database to a pipeline. It has one subtask, whatever the job's parallelism. The options
// apply to its source, from which the id of its sink is derived. Give each replication of a pipeline its own [Name] or [ID].
func Replicate[T any](p *Pipeline, r Replication[T], opts ...SourceOption) {
	if err := r.Validate(); err != nil {
		p.errs = append(p.errs, err)
		return
	}
	Write(Read(p, r.Source(), append(opts[:len(opts):len(opts)], Parallelism(1))...), r.Sink(), Parallelism(1))
}
