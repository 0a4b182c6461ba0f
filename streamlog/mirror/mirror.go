// Package mirror copies topics from a Kafka cluster to streams, with their offsets, timestamps, group offsets and schemas.
//
// Invariants:
//
//  1. A stream has the committed records of its topic at their own offsets. Its end offsets are the only progress, so a
//     mirror can be stopped at any time, and two of them duplicate nothing.
//  2. A schema is copied before the records that name it, and a group's offset after the records before it.
//  3. Nothing is written to the Kafka cluster or to its registry.
package mirror

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
)

// Options configure [Run].
type Options struct {
	Kafka *kgo.Client
	// Registry is the Kafka cluster's schema registry, or nil.
	Registry *sr.Client
	Weir     *client.Client
	// Topics must match whole names.
	Topics *regexp.Regexp
	// Follow continues until the context ends. Promote ends the mirroring once everything is copied.
	Follow, Promote bool
	// Refresh is how often a following mirror copies new topics, partitions, schemas and group offsets.
	Refresh time.Duration
	// Say reports progress, and what is not copied.
	Say func(string)
}

type mirror struct {
	Options
	admin   *kadm.Client
	topics  []*topic
	schemas *schemas // nil without a registry
	// groupOffsets has the offset of each group that was last seen in Kafka.
	groupOffsets map[groupPartition]int64
	said         map[string]bool
	records      int64

	builder  batch.Builder
	rewriter batch.Rewriter
	// rotation counts the rounds of fetches, and busy indicates that the last one has had records.
	rotation int
	busy     bool
}

// outageLimit is how long a mirror that does not follow retries without progress.
const outageLimit = time.Minute

// Run copies what the topics have when it starts, or follows them.
func Run(ctx context.Context, o Options) (err error) {
	m := &mirror{Options: o, admin: kadm.NewClient(o.Kafka), groupOffsets: map[groupPartition]int64{}, said: map[string]bool{}}
	if o.Registry != nil {
		if m.schemas, err = newSchemas(o.Registry, o.Weir); err != nil {
			return err
		}
	}
	for progressed := time.Now(); ; {
		before := m.records
		if err = m.pass(ctx); err == nil || m.records > before {
			progressed = time.Now()
		}
		switch {
		case ctx.Err() != nil && o.Follow:
			return nil
		case err == nil && !o.Follow:
			o.Say(fmt.Sprintf("copied %d records of %d topics", m.records, len(m.topics)))
			return m.promote(ctx)
		case err == nil:
			continue
		case !transient(err) || m.topics == nil || !o.Follow && time.Since(progressed) > outageLimit:
			return err
		}
		m.sayOnce("retrying: %v", err)
		_ = retry.Sleep(ctx, time.Second) // The next pass notices the end of ctx.
	}
}

// errRaced indicates that another mirror, or an earlier request without a response, has appended to a stream.
var errRaced = errors.New("the stream has changed")

func transient(err error) bool {
	if e, ok := errors.AsType[*api.Error](err); ok {
		return e.Retryable || e.Code == api.CodeUnavailable || e.Code == api.CodeNoLeader || e.Code == api.CodeTimeout
	}
	if e, ok := errors.AsType[*sr.ResponseError](err); ok {
		return e.StatusCode >= 500
	}
	_, network := errors.AsType[net.Error](err)
	return network || kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err) || errors.Is(err, client.ErrUnreachable) || errors.Is(err, errRaced)
}

func hasCode(err error, code api.ErrorCode) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && e.Code == code
}

func (m *mirror) sayOnce(format string, args ...any) {
	const maxRemembered = 10_000
	if text := fmt.Sprintf(format, args...); !m.said[text] {
		if len(m.said) == maxRemembered {
			clear(m.said)
		}
		m.said[text] = true
		m.Say(text)
	}
}

// pass copies everything once. While following, it copies records for the time Refresh.
func (m *mirror) pass(ctx context.Context) error {
	if err := m.discover(ctx); err != nil {
		return err
	}
	if err := m.schemas.sync(ctx); err != nil {
		return err
	}
	for _, t := range m.topics {
		if err := m.followStart(ctx, t); err != nil {
			return err
		}
	}
	for began := time.Now(); m.Follow && time.Since(began) < m.Refresh || !m.Follow && m.behind(); {
		if err := m.copyRecords(ctx); err != nil {
			return err
		}
	}
	return m.copyGroups(ctx)
}

func (m *mirror) behind() bool {
	for _, t := range m.topics {
		for _, p := range t.partitions {
			if p.next < p.stable {
				return true
			}
		}
	}
	return false
}

// promote makes the streams writable, unless a topic has more than was copied.
func (m *mirror) promote(ctx context.Context) error {
	if !m.Promote {
		return nil
	}
	ends, err := listed(m.admin.ListEndOffsets(ctx, m.names()...))
	if err != nil {
		return err
	}
	for _, t := range m.topics {
		for i, end := range ends[t.name] {
			if int(i) >= len(t.partitions) || end.Offset != t.partitions[i].next {
				return fmt.Errorf("nothing was promoted, because partition %d of topic %q has new records or an open transaction; "+
					"stop its producers, and run the command again", i, t.name)
			}
		}
	}
	for _, t := range m.topics {
		if _, err := m.Weir.AlterStream(ctx, t.name, streams.Spec{Unset: []string{streamlog.MirrorSource}}); err != nil {
			return fmt.Errorf("promoting stream %q: %w", t.name, err)
		}
		m.Say(fmt.Sprintf("promoted stream %q, which now accepts writes", t.name))
	}
	return nil
}
