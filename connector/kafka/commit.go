package kafka

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

// ErrReplaced is wrapped by a commit error when another run of the same job has started to write to the sink and has
// fenced this run.
var ErrReplaced = errors.New("another run of the job has taken over")

// ErrUnknown is wrapped by a commit error when it is unknown whether the records of the checkpoint were already
// written. See [IfUnknown].
var ErrUnknown = errors.New("the commit marker is missing")

// committer is the job's side of an exactly-once sink: it writes epochs from their
// staged files, each in one transaction together with the mark of the epoch.
//
// The obvious way is to keep a transaction open for as long as an epoch lasts, and to
// end it when the epoch is committed. Then readers of committed records see nothing
// of the topic, from this job or any other, behind the first record of the open
// transaction; a job that stands still holds them up until a timeout aborts the
// transaction, and with it records whose epoch is committed: they are lost. Here the
// transaction begins when the epoch can no longer be lost, and if it is aborted it
// is written again.
//
// A transaction is tied to what has been written by three steps, in this order:
//
//  1. The producer's id is initialised. From then on the brokers refuse what an
//     earlier holder of the transactional id sends, and its transaction is over, one
//     way or the other.
//  2. The mark is read. It is what all transactions before this one have left.
//  3. The transaction writes the records of an epoch after the mark, and the mark.
//
// As long as no error comes, steps 1 and 2 hold for the transactions that follow:
// nobody else has written, or the brokers would have refused ours. After any error, a
// lost answer to the end of the transaction say, the client is dropped and all begins
// with step 1, which settles whether it was committed.
type committer struct {
	*sinkOptions
	ctx      *operator.CommitterContext
	own      origin
	nonce    string              // of this committer; it is in the mark once claimed
	kept     map[origin]mark     // the newest that this committer has put
	before   mark                // what Recover has found
	claimed  bool                // Recover has put our nonce into the mark
	sessions map[origin]*session // usually one
	refused  bool                // a topic has refused a record: transactions look first what topics take by now
	room     int32               // the largest batch that staged records may need: other options may have held for them
}

// origin is whose epochs are written. Marks are kept for each: a job that was started
// from another's savepoint commits what that one had prepared under its mark.
type origin struct{ job, operator string }

var (
	_ operator.Recoverer = (*committer)(nil)
	_ operator.Auditor   = (*committer)(nil)
)

func newCommitter(o *sinkOptions, ctx *operator.CommitterContext) *committer {
	return &committer{
		sinkOptions: o, ctx: ctx, own: origin{string(ctx.Job), string(ctx.Operator)},
		nonce:    strconv.FormatUint(rand.Uint64(), 36),
		sessions: map[origin]*session{}, kept: map[origin]mark{},
	}
}

// name is the transactional id, and the group that keeps the mark.
func (c *committer) name(o origin) string { return c.prefix + o.job + "-" + o.operator }

// tries is how often a commit is tried before the job fails, and starts again where
// it is allowed to.
const tries = 3

// Commit writes the epoch's records, unless they have been written.
func (c *committer) Commit(ctx context.Context, epoch flow.Epoch, prepared [][]byte) error {
	parts := map[origin][]staged{}
	var order []origin
	for _, data := range prepared {
		s, err := decodeStaged(data)
		if err != nil {
			return fmt.Errorf("kafka: %w", flow.During(fmt.Sprintf("committing checkpoint %d", epoch), err))
		}
		if s.Records == 0 {
			continue
		}
		o := origin{s.Job, s.Operator}
		if parts[o] == nil {
			order = append(order, o)
		}
		parts[o] = append(parts[o], s)
		for _, t := range s.Topics {
			c.room = max(c.room, t.Limit)
		}
	}
	for _, o := range order {
		at := mark{attempt: parts[o][0].Attempt, epoch: epoch}
		for _, s := range parts[o] {
			at.attempt = max(at.attempt, s.Attempt)
		}
		if err := c.try(ctx, o, func(ctx context.Context) error { return c.write(ctx, o, at, parts[o]) }); err != nil {
			return fmt.Errorf("kafka: %w", flow.During(fmt.Sprintf("committing checkpoint %d of %q", epoch, c.ctx.Name), err))
		}
	}
	return nil
}

// commitBackoff has the delays between the attempts of a commit.
var commitBackoff = retry.Backoff{Min: 200 * time.Millisecond, Max: time.Second}

// try calls fn until it succeeds, or fails in a way that another try does not mend.
func (c *committer) try(ctx context.Context, o origin, fn func(context.Context) error) error {
	slow := 0 // tries that the brokers ended since they took too long
	for n := 1; ; n++ {
		began := time.Now()
		err := fn(ctx)
		if err == nil {
			return nil
		}
		if s := c.sessions[o]; s != nil {
			err = s.explain(err)
			s.close()
			delete(c.sessions, o)
		}
		// What a topic takes may have changed since the records were staged, or not have been known: the
		// next try looks. A time that is refused then, and nothing else, can be left out.
		again := isRetryable(err) || !c.refused && (errors.Is(err, kerr.InvalidTimestamp) || errors.Is(err, kerr.MessageTooLarge))
		c.refused = c.refused || again && !isRetryable(err)
		if endedEarly(err) && time.Since(began) >= c.transaction {
			slow++
		}
		if slow == tries {
			return flow.CodeTargetRejected.Wrap(fmt.Errorf("writing the records of the checkpoint takes longer than the transaction "+
				"timeout of %v: %w", c.transaction, &flow.Failure{Domain: flow.DomainUser, Cause: err}),
				flow.Restart.Remedy().Prefix("set a longer kafka.TransactionTimeout"))
		}
		if n == tries || ctx.Err() != nil || !again {
			return c.classify(err)
		}
		c.ctx.Log.Warn("kafka: writing the records of a checkpoint failed, retrying", "sink", c.ctx.Name, "err", err, "try", n)
		if err := retry.Sleep(ctx, commitBackoff.Delay(n)); err != nil {
			return err
		}
	}
}

// isRetryable reports whether a try with a new client can be better.
func isRetryable(err error) bool {
	if f, ok := errors.AsType[*flow.Failure](err); ok {
		return f.Retryable
	}
	for _, never := range []error{ErrReplaced, ErrUnknown, errStaged, checkpoint.ErrCorrupt, errKilled, kerr.UnknownTopicOrPartition, kerr.MessageTooLarge, kerr.InvalidRecord, kerr.InvalidTimestamp,
		kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed, kerr.SaslAuthenticationFailed,
		kerr.InvalidTransactionTimeout, kerr.ClusterAuthorizationFailed, kerr.PolicyViolation, kerr.InvalidTopicException,
		kerr.UnsupportedVersion, kerr.UnsupportedCompressionType, kerr.UnsupportedForMessageFormat} {
		if errors.Is(err, never) {
			return false
		}
	}
	return true
}

// errKilled is what tests end a commit with as the death of its process would.
var errKilled = errors.New("killed")

// endedEarly reports whether the brokers have ended a transaction by themselves.
func endedEarly(err error) bool {
	return errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch) || errors.Is(err, kerr.InvalidTxnState) || errors.Is(err, kerr.TransactionAbortable)
}

// classify makes a failure that says what to do.
func (c *committer) classify(err error) error {
	if _, ok := errors.AsType[*flow.Failure](err); ok {
		return err
	}
	f := &flow.Failure{Domain: flow.DomainExternal, Retryable: isRetryable(err), Cause: err}
	switch {
	case endedEarly(err):
		return fmt.Errorf("the brokers aborted the transaction: either it exceeded kafka.TransactionTimeout (%v), or another producer uses the transactional id %q: %w",
			c.transaction, c.name(c.own), f)
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return flow.CodeTargetRejected.Wrap(fmt.Errorf("a topic for which records are staged no longer exists on the brokers %q: %w",
			c.brokers, f),
			flow.Restart.Remedy().Prefix("recreate it"))
	case errors.Is(err, kerr.InvalidTransactionTimeout):
		f.Domain = flow.DomainUser
		return fmt.Errorf("kafka.TransactionTimeout is %v, which is more than the brokers allow (transaction.max.timeout.ms): %w", c.transaction, f)
	case errors.Is(err, kerr.TransactionalIDAuthorizationFailed), errors.Is(err, kerr.GroupAuthorizationFailed), errors.Is(err, kerr.TopicAuthorizationFailed):
		return flow.CodeTargetRejected.Wrap(fmt.Errorf("the brokers %q denied access: %w", c.brokers, f),
			flow.Restart.Remedy().Prefix("grant the job's user WRITE on the transactional id %q, READ on the consumer group of the same "+
				"name, and WRITE, READ and DESCRIBE_CONFIGS on the sink's topics", c.name(c.own)))
	case refusal(err) != "":
		return fmt.Errorf("no records of this checkpoint were written; they will be written when the cause is fixed and the job is restarted: %w", f)
	case errors.Is(err, errStaged), errors.Is(err, checkpoint.ErrCorrupt):
		return fmt.Errorf("%w; no records of this checkpoint were written. Check the checkpoint storage, and resume from the previous checkpoint: %w", errStaged, f)
	}
	return f
}

func decodeStaged(data []byte) (staged, error) {
	var s staged
	if len(data) == 0 {
		return s, nil
	}
	if err := unpack.Unmarshal(data, &s); err != nil {
		return s, fmt.Errorf("cannot decode the pre-commit data: %w", err)
	}
	return s, nil
}

// Records counts the records of staged files.
func (c *committer) Records(prepared [][]byte) (int64, error) {
	var n int64
	for _, data := range prepared {
		s, err := decodeStaged(data)
		if err != nil {
			return 0, fmt.Errorf("kafka: counting records: %w", err)
		}
		n += s.Records
	}
	return n, nil
}

// Recover takes over the sink: a transaction that an older attempt has open is
// aborted, and the mark says from now on that this attempt writes, from the restored
// epoch on. So a run that begins anew, or goes back to an older checkpoint, does not
// take its epochs for those of the runs before it.
func (c *committer) Recover(ctx context.Context, restored flow.Epoch) error {
	err := c.try(ctx, c.own, func(ctx context.Context) error { return c.claim(ctx, restored) })
	if err != nil {
		return fmt.Errorf("kafka: starting sink %q: %w", c.ctx.Name, err)
	}
	c.claimed = true
	if c.ctx.Anew && c.before.epoch > 0 && c.ctx.Tell != nil {
		text := fmt.Sprintf("topic %q contains records that this job wrote before it was restarted from scratch, and the new records are appended after them; write to another topic, or delete the old records (kafka-delete-records)", c.before.topic)
		if c.ctx.Replace {
			text += "; --replace-results removes only files"
		}
		c.ctx.Tell(text)
	}
	return nil
}

// Close drops the clients.
func (c *committer) Close() error {
	for _, s := range c.sessions {
		s.close()
	}
	clear(c.sessions)
	return nil
}
