package streamlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/journal"
	"github.com/weirflow/weir/streamlog/tenant"
)

// Peers carries requests between shards. It may lose, delay or repeat them, and may reach an owner that has been replaced.
type Peers interface {
	// Call returns the result of [Log.Handle] in another shard. It may keep the request, and the caller the reply.
	Call(ctx context.Context, to Shard, method string, request []byte) (reply []byte, err error)
}

const (
	// MaxMessage bounds a request to a shard, and its reply.
	MaxMessage = 128 << 20
	// callTimeout applies to a call whose context has no deadline.
	callTimeout = 30 * time.Second
	// leaderPatience is how long a request is repeated during a move or a failover.
	leaderPatience = 10 * time.Second
)

// Method names a request to a shard. Q and A are the types of the request and the answer, which msgpack must be able to encode.
type Method[Q, A any] string

// envelope accompanies a request.
type envelope struct {
	// Cluster is the id of the root. It is zero if the sender has no log, or one without definitions.
	Cluster  [16]byte
	From, To Shard
	Epoch    int32
	Token    string
}

// remoteError is the error of another shard. Kinds has the keys of the wireErrors that it wraps.
type remoteError struct {
	Text  string
	Kinds []string
}

// wireErrors are those that errors.Is still finds after a call. The names are sent, and must not change.
var wireErrors = map[string]error{
	"not_found": ErrNotFound, "exists": ErrExists, "invalid_name": ErrInvalidName, "invalid_partitions": ErrInvalidPartitions,
	"invalid_config": ErrInvalidConfig, "out_of_range": ErrOutOfRange, "out_of_sequence": ErrOutOfSequence,
	"producer_fenced": ErrProducerFenced, "unknown_txn": ErrUnknownTxn, "txn_state": ErrTxnState, "txn_ending": ErrTxnEnding, "offsets_full": ErrOffsetsFull,
	"namespace_full": ErrNamespaceFull, "read_only": ErrReadOnly, "conflict": ErrConflict, "unavailable": ErrUnavailable,
	"corrupt": ErrCorrupt, "bucket": ErrBucket, "no_object": ErrNoObject, "held": ErrHeld, "not_leader": ErrNotLeader,
	"unreachable": ErrUnreachable, "batch_corrupt": batch.ErrCorrupt, "batch_invalid": batch.ErrInvalid, "batch_too_large": batch.ErrTooLarge,
}

func (e *remoteError) Error() string { return e.Text }

func (e *remoteError) Unwrap() (all []error) {
	for _, kind := range e.Kinds {
		if err := wireErrors[kind]; err != nil {
			all = append(all, err)
		}
	}
	return all
}

// unanswered is the error of a request whose outcome is unknown.
func unanswered(by Shard, cause error) *remoteError {
	return &remoteError{fmt.Sprintf("shard %d of the streams does not answer: %v", by, cause), []string{"unreachable", "unavailable"}}
}

func (l *Log) toRemote(err error) *remoteError {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrClosed), errors.Is(err, journal.ErrFenced), errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return unanswered(l.o.Shard, err)
	}
	e := &remoteError{Text: err.Error()}
	for kind, sentinel := range wireErrors {
		if errors.Is(err, sentinel) {
			e.Kinds = append(e.Kinds, kind)
		}
	}
	return e
}

// handler has a function for local calls, whose type depends on the method, and one for encoded requests.
type handler struct {
	local  any
	remote func(context.Context, []byte) (any, error)
}

// Handle makes a log answer the method with a function, whose context ends when the log closes.
func (m Method[Q, A]) Handle(l *Log, f func(context.Context, Q) (A, error)) {
	l.handlers.Store(string(m), handler{f, func(ctx context.Context, body []byte) (any, error) {
		var q Q
		if err := unpack.Unmarshal(body, &q); err != nil {
			return nil, fmt.Errorf("decoding the request %q: %w", string(m), err)
		}
		return f(ctx, q)
	}})
}

func (l *Log) handlerOf(method string) (handler, error) {
	stored, _ := l.handlers.Load(method)
	h, ok := stored.(handler)
	if !ok {
		return h, unanswered(l.o.Shard, fmt.Errorf("it does not serve the request %.100q yet", method))
	}
	return h, nil
}

// Call sends a request from one shard to another, or to itself. It returns the answer even with an error of the
// handler. After [ErrUnreachable], the outcome is unknown.
func (m Method[Q, A]) Call(ctx context.Context, l *Log, to Shard, q Q) (answer A, err error) {
	if to != l.o.Shard {
		err = l.call(ctx, to, string(m), q, &answer)
		return answer, err
	}
	h, err := l.handlerOf(string(m))
	if err != nil {
		return answer, err
	}
	return h.local.(func(context.Context, Q) (A, error))(ctx, q)
}

// Send is like Call for a sender that has no log.
func (m Method[Q, A]) Send(ctx context.Context, peers Peers, to Shard, q Q) (answer A, err error) {
	err = exchange(ctx, peers, envelope{To: to}, string(m), q, &answer)
	return answer, err
}

// CallLeader sends an idempotent request to the leader of a partition, and repeats it during a move or a failover.
func (m Method[Q, A]) CallLeader(ctx context.Context, l *Log, of Partition, q Q) (answer A, err error) {
	err = l.withLeader(ctx, of, func(to Shard) (err error) {
		answer, err = m.Call(ctx, l, to, q)
		return err
	})
	return answer, err
}

func (l *Log) withLeader(ctx context.Context, of Partition, attempt func(Shard) error) error {
	backoff := retry.Backoff{Min: 2 * time.Millisecond, Max: 250 * time.Millisecond}
	started := time.Now()
	for failures := 1; ; failures++ {
		leader, err := l.Leader(of)
		if err != nil {
			return err
		}
		err = attempt(leader.Shard)
		temporary := errors.Is(err, ErrNotLeader) || errors.Is(err, ErrUnreachable)
		if !temporary || l.ctx.Err() != nil || time.Since(started) > leaderPatience || retry.Sleep(ctx, backoff.Limit(failures)) != nil {
			return err
		}
	}
}

func (l *Log) call(ctx context.Context, to Shard, method string, q, answer any) error {
	e := envelope{From: l.o.Shard, To: to}
	l.inspect(func(s *state) {
		e.Cluster = s.clusterID()
		e.Epoch = l.ownerLocked().Epoch
	})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	err := exchange(ctx, l.o.Peers, e, method, q, answer)
	if err != nil && l.ctx.Err() != nil {
		return ErrClosed
	}
	return err
}

func exchange(ctx context.Context, peers Peers, e envelope, method string, q, answer any) error {
	if peers == nil {
		return unanswered(e.To, errors.New("this log is not part of a running cluster"))
	}
	e.Token = tenant.FromContext(ctx)
	request := joinMessage(e, q)
	if len(request) > MaxMessage {
		return fmt.Errorf("%w: the request %q has %d bytes, and may have %d", batch.ErrTooLarge, method, len(request), MaxMessage)
	}
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, callTimeout)
		defer cancel()
	}
	reply, err := peers.Call(ctx, e.To, method, request)
	var failure *remoteError
	if err == nil {
		reply, err = cutMessage(reply, &failure)
	}
	if err == nil {
		err = unpack.Unmarshal(reply, answer)
	}
	switch {
	case err != nil:
		return unanswered(e.To, err)
	case failure != nil:
		return failure
	}
	return nil
}

// Handle executes a request that [Peers] has carried, and returns the reply, which includes any error.
func (l *Log) Handle(ctx context.Context, method string, request []byte) []byte {
	answer, err := l.dispatch(ctx, method, request)
	return joinMessage(l.toRemote(err), answer)
}

func (l *Log) dispatch(ctx context.Context, method string, request []byte) (any, error) {
	var e envelope
	body, err := cutMessage(request, &e)
	if err != nil {
		return nil, err
	}
	h, err := l.handlerOf(method)
	if err != nil {
		return nil, err
	}
	if err := l.admitRequest(e); err != nil {
		return nil, unanswered(e.To, err)
	}
	defer l.goroutines.Done()
	ctx, cancel := context.WithCancel(tenant.NewContext(ctx, e.Token))
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	return h.remote(ctx, body)
}

// admitRequest counts a request among the log's goroutines, unless it returns an error.
func (l *Log) admitRequest(e envelope) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.mu.state
	identified := e.Cluster != [16]byte{} && s.clusterID() != [16]byte{}
	switch {
	case l.ctx.Err() != nil:
		return ErrClosed
	case e.To != s.shard:
		return fmt.Errorf("the request has reached shard %d", s.shard)
	case identified && e.Cluster != s.clusterID():
		return errors.New("its files belong to another cluster; restore all shards from one backup")
	case identified && !s.spread(): // Only a later root can have given the sender its definitions.
		return journal.ErrFenced
	case identified && e.Epoch < s.shards.owners[e.From].Epoch:
		return fmt.Errorf("the sender no longer owns shard %d", e.From)
	}
	l.goroutines.Add(1)
	return nil
}

// joinMessage returns the size of a header, the header and a body.
func joinMessage(header, body any) []byte {
	out := bytes.NewBuffer(make([]byte, 4, 256))
	encodeTo(out, header)
	le.PutUint32(out.Bytes(), uint32(out.Len()-4))
	encodeTo(out, body)
	return out.Bytes()
}

func cutMessage(message []byte, header any) (body []byte, _ error) {
	if len(message) < 4 || int64(le.Uint32(message)) > int64(len(message)-4) {
		return nil, errors.New("a message between shards is truncated")
	}
	end := 4 + le.Uint32(message)
	return message[end:], unpack.Unmarshal(message[4:end], header)
}

func encodeMessage(v any) []byte {
	var out bytes.Buffer
	encodeTo(&out, v)
	return out.Bytes()
}

func encodeTo(out *bytes.Buffer, v any) {
	encoder := msgpack.NewEncoder(out)
	encoder.UseCompactInts(true)
	if err := encoder.Encode(v); err != nil {
		panic("streamlog: a message has a type that msgpack cannot encode: " + err.Error())
	}
}
