package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/discovery"
)

// firstContact is how long a look for partitions waits for an answer: an address
// that is wrong should be told soon.
const firstContact = 15 * time.Second

// enumerator finds partitions and where in them to start and end. The ends are
// set at the first discovery, so a bounded source has one discovery.
type enumerator struct {
	*sourceOptions
	client *kgo.Client
	admin  *kadm.Client
	known  map[Partition]bool
	ids    map[string]kadm.TopicID // of the last look
	first  bool                    // nothing was discovered in this job yet
	silent time.Time               // since when no broker answers
}

func newEnumerator(o *sourceOptions) *enumerator {
	return &enumerator{sourceOptions: o, known: map[Partition]bool{}, ids: map[string]kadm.TopicID{}, first: true}
}

func (e *enumerator) Discover(ctx context.Context) (operator.Discovery, error) {
	bounded := e.end.kind != boundNone
	if !e.first && (bounded || e.discovery <= 0) {
		return operator.Discovery{Done: true}, nil
	}
	d := operator.Discovery{Done: bounded || e.discovery <= 0, After: e.discovery}
	splits, err := e.look(ctx)
	switch {
	case err == nil:
		e.first = false
		e.silent = time.Time{}
		d.Splits = splits
		if d.Done {
			d.After = 0
		}
		return d, nil
	case e.first || ctx.Err() != nil || !passing(err):
		return operator.Discovery{}, err
	case e.silent.IsZero():
		e.silent = time.Now()
	case time.Since(e.silent) > e.outage:
		return operator.Discovery{}, fmt.Errorf("kafka: partition discovery is still failing after %v: %w", e.outage, err)
	}
	// The readers go on with what they have; whether they can is for them to say.
	d.After = min(e.discovery, 5*time.Second)
	return d, nil
}

// passing reports whether err may go away by itself.
func passing(err error) bool {
	f, ok := errors.AsType[*flow.Failure](err)
	return ok && f.Retryable
}

// contact is how long a look may take.
func (o *clientOptions) contact() time.Duration { return min(o.outage, firstContact) }

// failure classifies an error of a client's call.
func (o *clientOptions) failure(doing string, err error) error {
	if errors.Is(err, kgo.ErrClientClosed) || errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%w within %v", context.DeadlineExceeded, o.contact())
	}
	f := &flow.Failure{Domain: flow.DomainExternal, Cause: err, Retryable: true}
	_, answered := errors.AsType[*kerr.Error](err)
	if answered {
		f.Retryable = kerr.IsRetriable(err)
	}
	if errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed) {
		return fmt.Errorf("kafka: %s: the brokers %q denied access; check the user, the password and the ACLs: %w", doing, o.brokers, f)
	}
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("kafka: %s: the brokers %q closed the connection; do they require TLS or SASL authentication, or is the user or the password wrong? %w", doing, o.brokers, f)
	}
	if f.Retryable && !answered {
		return fmt.Errorf("kafka: %s: no response from the brokers %q; check that they are running and reachable: %w", doing, o.brokers, f)
	}
	return fmt.Errorf("kafka: %s: %w", doing, f)
}

// look asks the brokers for partitions that are new.
func (e *enumerator) look(ctx context.Context) ([]operator.Split, error) {
	if e.client == nil {
		var err error
		if e.client, err = e.sourceOptions.client(); err != nil {
			return nil, err
		}
		e.admin = kadm.NewClient(e.client)
	}
	ctx, cancel := context.WithTimeout(ctx, e.contact())
	defer cancel()
	closed := closeWith(ctx, e.client)
	defer func() {
		if closed() {
			// the next look makes new ones
			e.client = nil
			e.admin = nil
		}
	}()
	return e.splits(ctx)
}

// splits makes those of the partitions that are not known, and knows them from then on.
func (e *enumerator) splits(ctx context.Context) ([]operator.Split, error) {
	found, err := e.partitions(ctx)
	if err != nil {
		return nil, err
	}
	if e.first && e.start.option != "" {
		if err := e.checkStart(ctx, found); err != nil {
			return nil, err
		}
	}
	fresh := slices.DeleteFunc(found, func(p Partition) bool { return e.known[p] })
	if e.end.kind == boundOffsets {
		if err := e.missing(found); err != nil {
			return nil, err
		}
		fresh = slices.DeleteFunc(fresh, func(p Partition) bool { _, ok := e.end.offsets[p]; return !ok })
	}
	if len(fresh) == 0 {
		return nil, nil
	}
	start := e.start
	if !e.first && start.kind != boundOffsets {
		start = bound{} // all that is in a new partition is new
	}
	starts, err := e.offsets(ctx, fresh, start, e.admin.ListStartOffsets)
	if err != nil {
		return nil, err
	}
	var ends map[Partition]place
	if e.end.kind != boundNone {
		if ends, err = e.ends(ctx, fresh); err != nil {
			return nil, err
		}
	}
	if e.end.kind == boundOffsets && e.end.option != "" {
		if err := e.checkEnds(ctx, fresh); err != nil {
			return nil, err
		}
	}
	earliest := start.kind == boundNone
	var splits []operator.Split
	for _, p := range fresh {
		pos := position{Topic: p.Topic, Partition: p.Partition, ID: e.ids[p.Topic], Next: starts[p].offset, End: -1,
			Earliest: earliest, LeaderEpoch: starts[p].leaderEpoch}
		if end, ok := ends[p]; ok {
			if end.offset <= pos.Next {
				continue // nothing to read
			}
			pos.End = end.offset
		}
		s, err := pos.split()
		if err != nil {
			return nil, err
		}
		splits = append(splits, s)
	}
	for _, p := range fresh {
		e.known[p] = true
	}
	return splits, nil
}

// partitions lists those of the topics asked for, by name and number.
func (e *enumerator) partitions(ctx context.Context) ([]Partition, error) {
	var ask []string // all, where there is a pattern
	if e.pattern == nil {
		ask = e.topics
	}
	topics, err := e.admin.ListTopics(ctx, ask...)
	if err != nil {
		return nil, e.failure("listing topics", err)
	}
	for _, name := range e.topics {
		t, ok := topics[name]
		if ok && t.Err == nil {
			continue
		}
		if ok && !errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
			return nil, e.failure(fmt.Sprintf("looking up topic %q", name), t.Err)
		}
		if !e.first {
			// It may be unknown for a moment after a broker's restart. If it was
			// deleted its readers notice.
			continue
		}
		return nil, fmt.Errorf("kafka: topic %q does not exist on the brokers %q; create it first, or correct the name%s: %w",
			name, e.brokers, e.others(ctx), &flow.Failure{Domain: flow.DomainUser, Cause: kerr.UnknownTopicOrPartition})
	}
	var found []Partition
	for name, t := range topics {
		named := slices.Contains(e.topics, name)
		if !named && (t.IsInternal || e.pattern == nil || !e.pattern.MatchString(name)) {
			continue
		}
		if t.Err != nil {
			if e.first && !named { // else a source with an end would never read it
				return nil, e.failure(fmt.Sprintf("looking up topic %q", name), t.Err)
			}
			continue
		}
		e.ids[name] = t.ID
		for _, p := range t.Partitions.Numbers() {
			found = append(found, Partition{name, p})
		}
	}
	slices.SortFunc(found, func(a, b Partition) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return found, nil
}

// checkStart rejects start offsets that do not exist.
func (e *enumerator) checkStart(ctx context.Context, found []Partition) error {
	first, err := e.offsets(ctx, found, bound{}, e.admin.ListStartOffsets)
	if err != nil {
		return err
	}
	ends, err := e.offsets(ctx, found, bound{}, e.admin.ListEndOffsets)
	if err != nil {
		return err
	}
	for p, offset := range e.start.offsets {
		reason := fmt.Sprintf("its offsets are %d to %d", first[p].offset, ends[p].offset)
		if !slices.Contains(found, p) {
			reason = fmt.Sprintf("the topic's partitions are 0 to %d", len(found)-1)
		} else if first[p].offset <= offset && offset <= ends[p].offset {
			continue
		}
		return &flow.Failure{Domain: flow.DomainUser,
			Message: fmt.Sprintf("kafka: '%s' has the offset %d for %s, but %s; correct the option", e.start.option, offset, p, reason)}
	}
	return nil
}

// checkEnds rejects an end offset before the start offset of its partition, and warns about one that the source must wait for.
func (e *enumerator) checkEnds(ctx context.Context, ps []Partition) error {
	latest, err := e.offsets(ctx, ps, bound{kind: boundLatest}, nil)
	if err != nil {
		return err
	}
	for _, p := range ps {
		switch end := e.end.offsets[p]; {
		case end < e.start.offsets[p]:
			return &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf(
				"kafka: '%s' has the offset %d for %s, which is before its start offset %d; correct the option", e.end.option, end, p, e.start.offsets[p])}
		case end > latest[p].offset:
			discovery.From(ctx).Log.Warn(fmt.Sprintf("kafka: '%s' has the offset %d for %s, which ends at offset %d so far; "+
				"the query waits for more records", e.end.option, end, p, latest[p].offset))
		}
	}
	return nil
}

// missing refuses an end in a partition that is not read: the source would end without it.
func (e *enumerator) missing(found []Partition) error {
	for p := range e.end.offsets {
		if !slices.Contains(found, p) {
			return fmt.Errorf("kafka: %s names partition %s, which is not among the %d partitions of the source's topics on the brokers %q: %w",
				cmp.Or(e.end.option, "EndOffsets"), p, len(found), e.brokers, &flow.Failure{Domain: flow.DomainUser, Cause: kerr.UnknownTopicOrPartition})
		}
	}
	return nil
}

// others names topics that exist, as advice.
func (e *enumerator) others(ctx context.Context) string {
	topics, err := e.admin.ListTopics(ctx)
	if err != nil || len(topics) == 0 {
		return ""
	}
	names, more := topics.Names(), ""
	if len(names) > 10 {
		names = names[:10]
		more = ", ..."
	}
	return " (existing topics: " + strings.Join(names, ", ") + more + ")"
}

// place is an offset and the epoch of the partition's leader there, -1 where that is not known.
type place struct {
	offset      int64
	leaderEpoch int32
}

// ends finds where to stop. Behind an open transaction nothing can be read before that ends: what a
// time names there is not waited for.
func (e *enumerator) ends(ctx context.Context, ps []Partition) (map[Partition]place, error) {
	ends, err := e.offsets(ctx, ps, e.end, e.latest())
	if err != nil || e.end.kind != boundTime {
		return ends, err
	}
	// To list by time heeds no transactions: it gives the high watermark where no record is as late.
	latest, err := e.offsets(ctx, ps, bound{kind: boundLatest}, nil)
	for p, l := range latest {
		if l.offset < ends[p].offset {
			ends[p] = l
		}
	}
	return ends, err
}

type lister func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)

// latest lists ends: those of what may be read.
func (e *enumerator) latest() lister {
	if e.uncommitted {
		return e.admin.ListEndOffsets
	}
	return e.admin.ListCommittedOffsets
}

// offsets finds the offset of a bound in each partition; otherwise lists those of
// partitions of which the bound says nothing.
func (e *enumerator) offsets(ctx context.Context, ps []Partition, b bound, otherwise lister) (map[Partition]place, error) {
	list := otherwise
	given := map[Partition]place{}
	switch b.kind {
	case boundLatest:
		list = e.latest()
	case boundTime:
		// Kafka counts milliseconds: the first one that is not before the time.
		milli := b.time.Add(time.Millisecond - 1).UnixMilli()
		list = func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
			return e.admin.ListOffsetsAfterMilli(ctx, milli, topics...)
		}
	case boundOffsets:
		for p, offset := range b.offsets {
			given[p] = place{offset, -1}
		}
	case boundGroup:
		committed, err := e.admin.FetchOffsets(ctx, b.group)
		if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return nil, e.failure(fmt.Sprintf("reading the offsets of group %q", b.group), err)
		}
		for _, p := range ps {
			o, ok := committed.Lookup(p.Topic, p.Partition)
			if ok && o.Err != nil { // not that it has none
				return nil, e.failure(fmt.Sprintf("reading the offset of group %q for %s", b.group, p), o.Err)
			}
			if ok && o.At >= 0 {
				// Without its epoch, which may be an old one: Sarama's offset_manager.go never renews it.
				given[p] = place{o.At, -1}
			} else if b.reset == "none" {
				return nil, &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("kafka: group %q has no offset for %s; "+
					"set 'properties.auto.offset.reset' to earliest or latest", b.group, p)}
			}
		}
		if b.reset == "latest" {
			list = e.latest()
		}
	}
	offsets := map[Partition]place{}
	var topics []string
	for _, p := range ps {
		if o, ok := given[p]; ok {
			offsets[p] = o
		} else if !slices.Contains(topics, p.Topic) {
			topics = append(topics, p.Topic)
		}
	}
	if len(topics) == 0 {
		return offsets, nil
	}
	listed, err := list(ctx, topics...)
	if err != nil {
		return nil, e.failure(fmt.Sprintf("listing offsets of %q", topics), err)
	}
	for _, p := range ps {
		if _, ok := offsets[p]; ok {
			continue
		}
		o, ok := listed.Lookup(p.Topic, p.Partition)
		if !ok {
			o.Err = kerr.LeaderNotAvailable
		}
		if o.Err != nil {
			return nil, e.failure(fmt.Sprintf("listing the offset of %s", p), o.Err)
		}
		offsets[p] = place{max(o.Offset, 0), o.LeaderEpoch}
	}
	return offsets, nil
}

func (*enumerator) Finished([]string) {}

// discovered is the enumerator's snapshot.
type discovered struct {
	Known map[string][]int32 `msgpack:"known"` // partitions by topic
	First bool               `msgpack:"first"`
}

func (e *enumerator) Snapshot() ([]byte, error) {
	d := discovered{Known: map[string][]int32{}, First: e.first}
	for p := range e.known {
		d.Known[p.Topic] = append(d.Known[p.Topic], p.Partition)
	}
	return msgpack.Marshal(&d)
}

func (e *enumerator) Restore(data []byte) error {
	var d discovered
	if err := unpack.Unmarshal(data, &d); err != nil {
		return fmt.Errorf("kafka: restoring the enumerator: %w", err)
	}
	e.first = d.First
	for topic, ps := range d.Known {
		if !e.reads(topic) {
			continue // to be found anew, should it be read again
		}
		for _, p := range ps {
			e.known[Partition{topic, p}] = true
		}
	}
	return nil
}

// Chooses reports whether the split's topic is one that the source reads: it may have read others when the split was found.
func (e *enumerator) Chooses(s operator.Split) bool {
	p, err := parsePosition(s)
	return err != nil || e.reads(p.Topic) // who reads it says what is wrong with it
}

func (e *enumerator) Close() error {
	if e.client != nil {
		e.client.Close()
	}
	return nil
}
