package sdk

import (
	"context"
	"fmt"
	"time"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/async"
)

// Async configures asynchronous calls to an external system. The zero value is valid.
type Async struct {
	// Ordered emits records in input order. By default, records are emitted as their calls complete, but are never
	// reordered across a watermark.
	Ordered bool
	// Capacity is the maximum number of in-flight records per subtask. When it is reached, the input is backpressured.
	// Default 100.
	Capacity int
	// Timeout is the maximum duration of one attempt. Default 1 minute.
	Timeout time.Duration
	// Retry is the retry policy for failed calls. Default: no retries.
	Retry Retry
}

// Retry specifies how often and when a failed call is retried.
type Retry = async.Retry

func (a Async) options(so sourceOptions) async.Options {
	o := async.Options{Ordered: a.Ordered, Capacity: a.Capacity, Timeout: a.Timeout, Retry: a.Retry, Bad: so.bad}
	o.EnsureDefaults()
	return o
}

// AsyncMap maps each record with asynchronous I/O: f may block, for example to query a database or a service. Up to
// Capacity calls run concurrently in each subtask.
//
// f is called from many goroutines and must return when its context is cancelled. It must not modify maps, slices or
// pointer targets in v, only copies of them, because v is written to checkpoints during the call and is passed to f
// again after a failure. Records keep their timestamps. A record whose call fails or times out in every attempt is a
// bad record: see [FailOnBad] (the default), [SkipBad] and [DeadLetterBad].
func AsyncMap[In, Out any](s *Stream[In], f func(ctx context.Context, v In) (Out, error), a Async, opts ...TryOption) *Stream[Out] {
	so := tryOptions(opts)
	o := a.options(so)
	return add[Out](s.p, spec{kind: "asyncmap", inputs: []graph.Input{input(s, "in")}, attrs: o.Attrs(), opts: headOfChain(so),
		sides: []graph.Output{sideOutput[BadRecord]("dead-letter")},
		errs:  []error{o.Validate(), so.bad.Validate(), notNil(f == nil, "the function of AsyncMap")},
		impl:  impl(func() operator.Operator { return async.NewMap(f, o) })})
}

// tryOptions sorts the options of an operator that may refuse records.
func tryOptions[O SourceOption](opts []O) (so sourceOptions) {
	for _, o := range opts {
		o.source(&so)
	}
	return so
}

// headOfChain keeps an operator that yields from being fused with the one before
// it: the operator there could be called in the middle of a call.
func headOfChain(so sourceOptions) []Option { return append([]Option{NoChain()}, so.common...) }

// Lookup configures the calls and the cache of a [LookupJoin]. The zero value is valid and disables the cache.
type Lookup struct {
	Async
	// CacheSize is the number of lookup results that each subtask caches. Default: no cache.
	CacheSize int
	// CacheTTL is how long a cached result remains valid. Default: no expiry.
	CacheTTL time.Duration
}

// LookupJoin joins each record with the value that lookup returns for its key from an external system, such as a table
// row or a user profile. lookup returns false if there is no match, and this flag is passed to join. Concurrent lookups
// of the same key share one call, and results, including misses, can be cached.
//
// lookup is called from many goroutines and must return when its context is cancelled; key and join are never called
// concurrently. As in [AsyncMap], none of them may modify data that the record refers to, and failed calls produce bad
// records. Each subtask has its own cache, which is more effective if the stream is partitioned by the lookup key.
func LookupJoin[L any, K comparable, R, Out any](s *Stream[L], key func(L) K,
	lookup func(ctx context.Context, key K) (R, bool, error), join func(v L, found R, ok bool) Out,
	l Lookup, opts ...TryOption) *Stream[Out] {
	so := tryOptions(opts)
	o := l.options(so)
	attrs := o.Attrs()
	if l.CacheSize > 0 {
		attrs = append(attrs, graph.Attr{Key: "cache", Value: fmt.Sprint(l.CacheSize)})
		if l.CacheTTL > 0 {
			attrs = append(attrs, graph.Attr{Key: "ttl", Value: l.CacheTTL.String()})
		}
	}
	var cacheErr error
	if l.CacheSize < 0 || l.CacheTTL < 0 {
		cacheErr = fmt.Errorf("CacheSize is %d and CacheTTL is %v; they cannot be negative", l.CacheSize, l.CacheTTL)
	} else if l.CacheSize == 0 && l.CacheTTL > 0 {
		cacheErr = fmt.Errorf("CacheTTL is %v, but the cache is disabled; set CacheSize", l.CacheTTL)
	}
	cfg := async.LookupConfig[L, K, R, Out]{Key: key, Lookup: lookup, Join: join, CacheSize: l.CacheSize, CacheTTL: l.CacheTTL, Options: o}
	return add[Out](s.p, spec{kind: "lookupjoin", inputs: []graph.Input{input(s, "in")}, attrs: attrs, opts: headOfChain(so),
		sides: []graph.Output{sideOutput[BadRecord]("dead-letter")},
		errs: []error{o.Validate(), so.bad.Validate(), cacheErr, notNil(key == nil, "the key function of LookupJoin"),
			notNil(lookup == nil, "the lookup function of LookupJoin"), notNil(join == nil, "the join function of LookupJoin")},
		impl: impl(func() operator.Operator { return async.NewLookup(cfg) })})
}
