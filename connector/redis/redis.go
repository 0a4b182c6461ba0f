// Package redis writes records to Redis: each key is set to its latest value, or deleted.
//
// Each record becomes an entry, which is a key together with its new contents.
//
// Invariants:
//
//  1. Each key ends up with the entry of its latest record, in the order in which one subtask receives them, so records
//     with the same key must reach the same subtask.
//  2. Entries are written when their checkpoint completes. Repeating the write changes nothing, because an entry
//     replaces the whole contents of its key. With [AtLeastOnce] entries are written as they arrive.
//  3. A server error for a single entry is classified as retryable or not. Entries that are rejected permanently are
//     handled by the bad-record policy; see sdk.TryWrite.
//
// Package connector handles everything else, including the goroutines.
package redis

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Entry is a key with its new contents. Create one with [Set], [SetHash] or [Delete].
type Entry struct {
	Key   string
	Value string
	// Fields holds the field names and values of a hash, alternating.
	Fields []string
	// Deleted requests the deletion of the key.
	Deleted bool
	// TTL is the key's time to live, counted from when it is written; 0 means no expiry.
	TTL time.Duration
}

// Set returns an entry that sets a key to a string.
func Set(key, value string) Entry { return Entry{Key: key, Value: value} }

// SetHash returns an entry that sets a key to a hash with exactly these fields, given as alternating names and values.
// With no fields the key is deleted, because Redis has no empty hashes.
func SetHash(key string, fields ...string) Entry {
	return Entry{Key: key, Fields: fields, Deleted: len(fields) == 0}
}

// Delete returns an entry that deletes a key.
func Delete(key string) Entry { return Entry{Key: key, Deleted: true} }

// Expire returns the entry with a TTL: the key expires when it has not been written for d.
func (e Entry) Expire(d time.Duration) Entry {
	e.TTL = d
	return e
}

// Option is an option of a sink.
type Option interface{ apply(*options) }

type option func(*options)

func (o option) apply(opts *options) { o(opts) }

type options struct{ atLeastOnce, cluster bool }

// AtLeastOnce writes entries as they arrive instead of when their checkpoint completes, so they become visible sooner.
// After a failure a key may revert to an older value until the job has caught up, and a key that was written only after
// the last completed checkpoint remains.
func AtLeastOnce() Option { return option(func(o *options) { o.atLeastOnce = true }) }

// Cluster declares that the URL names a Redis Cluster. Name further nodes with parameters:
// "?addr=host2:6379&addr=host3:6379".
func Cluster() Option { return option(func(o *options) { o.cluster = true }) }

// Sink writes the entry that the function entry returns for each record to the server that the URL names:
// "redis://user:password@host:6379/0", or "rediss://..." for TLS. In a changelog stream each record is a [flow.Change],
// for which entry may return [Delete].
func Sink[T any](url string, entry func(T) Entry, opts ...Option) operator.Sink[T] {
	var o options
	for _, opt := range opts {
		opt.apply(&o)
	}
	return connector.Encode(o.sink(url), func(v T) (Entry, error) {
		e := entry(v)
		return e, e.check()
	})
}

func (o *options) sink(url string) connector.Sink[Entry] {
	connect, server, err := o.client(url)
	return connector.Sink[Entry]{
		Kind: "redis", Attrs: []graph.Attr{{Key: "server", Value: server}}, Err: err,
		Key: func(e Entry) string { return e.Key }, Idempotent: true, AtLeastOnce: o.atLeastOnce,
		Open: func(context.Context) (connector.Target[Entry], error) { return &target{connect(), server}, nil },
	}
}

// client reads the URL.
func (o *options) client(url string) (connect func() redis.UniversalClient, server string, err error) {
	if o.cluster {
		c, err := redis.ParseClusterURL(url)
		if err != nil {
			return nil, "", unreadable(err)
		}
		c.ClientName = "weir"
		return func() redis.UniversalClient { return redis.NewClusterClient(c) }, strings.Join(c.Addrs, ","), nil
	}
	c, err := redis.ParseURL(url)
	if err != nil {
		return nil, "", unreadable(err)
	}
	c.ClientName = "weir"
	return func() redis.UniversalClient { return redis.NewClient(c) }, fmt.Sprintf("%s/%d", c.Addr, c.DB), nil
}

// unreadable says why a URL can't be read, and nothing of one that is none: some part of that is the password.
func unreadable(err error) error {
	if _, ok := errors.AsType[*url.Error](err); ok {
		err = errors.New(`it must look like "redis://user:password@host:6379/0", and in a password "/", "#" and "%" are written as %2F, %23 and %25`)
	}
	return fmt.Errorf("the URL cannot be parsed: %w", err)
}

func (e *Entry) check() error {
	switch {
	case len(e.Fields)%2 != 0:
		return fmt.Errorf("the hash of key %q has a field name without a value", e.Key)
	case e.TTL < 0 || e.TTL > 0 && e.TTL < time.Millisecond:
		return fmt.Errorf("key %q has a TTL of %v, but the minimum is one millisecond", e.Key, e.TTL)
	}
	return nil
}

// target writes entries by a client of its own.
type target struct {
	client redis.UniversalClient
	server string
}

// setHash replaces a hash in one step, so that nobody sees a part of it.
const setHash = `redis.call('DEL', KEYS[1])
for i = 2, #ARGV, 2 do redis.call('HSET', KEYS[1], ARGV[i], ARGV[i+1]) end
if ARGV[1] ~= '0' then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end`

func (t *target) Write(ctx context.Context, b *connector.Batch[Entry]) error {
	all, err := t.client.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i := range b.Values {
			e := &b.Values[i]
			switch {
			case e.Deleted:
				p.Del(ctx, e.Key)
			case len(e.Fields) > 0:
				args := make([]any, 1, 1+len(e.Fields))
				args[0] = e.TTL.Milliseconds()
				for _, f := range e.Fields {
					args = append(args, f)
				}
				p.Eval(ctx, setHash, []string{e.Key}, args...)
			default:
				p.Set(ctx, e.Key, e.Value, e.TTL)
			}
		}
		return nil
	})
	if err == nil {
		return nil
	}
	if !slices.ContainsFunc(all, func(c redis.Cmder) bool { return c.Err() != nil }) { // it was not sent
		return t.wrap(err)
	}
	for i, c := range all {
		err := c.Err()
		if err == nil || errors.Is(err, redis.Nil) {
			continue
		}
		switch _, said := errors.AsType[redis.Error](err); {
		case redis.IsAuthError(err) || redis.IsPermissionError(err):
			return t.wrap(err)
		case !said: // the connection is at fault
			return t.wrap(err)
		case begins(err, "LOADING", "TRYAGAIN", "CLUSTERDOWN", "MASTERDOWN", "READONLY", "OOM", "BUSY", "MISCONF", "NOREPLICAS", "MOVED", "ASK", "max number of clients"):
			b.Again(i, fmt.Errorf("%s: %w", t.server, err)) // it starts, fails over, or has no memory or disk left
		case begins(err, "string exceeds maximum", "invalid expire"):
			b.Refuse(i, err)
		default:
			return &flow.Failure{Domain: flow.DomainExternal, Cause: fmt.Errorf("%s: %w", t.server, err)}
		}
	}
	return nil
}

// wrap says which server it is, and whether another user is needed.
func (t *target) wrap(err error) error {
	if redis.IsAuthError(err) || redis.IsPermissionError(err) {
		return &flow.Failure{Domain: flow.DomainExternal, Cause: fmt.Errorf("%s denied access; put a user and password in the URL that are allowed to SET, DEL and EVAL these keys: %w", t.server, err)}
	}
	return fmt.Errorf("%s: %w", t.server, err)
}

func begins(err error, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return redis.HasErrorPrefix(err, p) })
}

func (t *target) Close() error { return t.client.Close() }
