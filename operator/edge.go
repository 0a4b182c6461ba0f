package operator

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/shuffle/local"
	"github.com/weirflow/weir/shuffle/spill"
	"github.com/weirflow/weir/shuffle/wire"
)

// Edge creates the typed endpoints of exchanges for code that does not know the record type. It is stored in
// graph.Output.Impl.
type Edge interface {
	// Check returns an error, which names the field and its type, if records of the type cannot be sent to another
	// process.
	Check() error
	// NewOutput returns an Output of the type.
	NewOutput() Attacher
	// NewGate creates the consumer's end of a local exchange with n producers, and the senders that feed it.
	NewGate(n int, opt EdgeOptions) (shuffle.Gate, []shuffle.Sender, error)
	// NewReplay reads in-flight records of an unaligned checkpoint, for a receiver that has no gate because it is now
	// chained to its producer. data and keep are as for shuffle.Overtaken's Replay.
	NewReplay(receiver any, data []byte, keep func(flow.Hash) bool, opt EdgeOptions) (shuffle.Replayer, error)
	// NewWriter creates the producer's end. senders has one element per consumer or, for a forward exchange, only the
	// one for the same subtask. The result can be attached to an [Output] of the type.
	NewWriter(ctx context.Context, x graph.Exchange, senders []shuffle.Sender, opt EdgeOptions) (shuffle.Writer, error)
	// NewRemoteSender creates a sender, for use with NewWriter, to a consumer in another process whose endpoint is at
	// peer. It must be closed when its task has ended.
	NewRemoteSender(e *wire.Endpoint, peer string, id wire.PartitionID, opt EdgeOptions) (RemoteSender, error)
	// AttachRemote routes the records from a producer in another process to sender, which is one of the senders from
	// NewGate. detach undoes this.
	AttachRemote(e *wire.Endpoint, id wire.PartitionID, sender shuffle.Sender, opt EdgeOptions) (detach func(), err error)
	// NewSpilled creates the producer's end of a blocking exchange. Its senders are passed to NewWriter.
	NewSpilled(fs vfs.FS, host spill.Host, id spill.ID, opt spill.Options) (*spill.Output, error)
	// NewFeed creates the consumer's end of a blocking exchange, which has a gate and fills it while it runs.
	NewFeed(from spill.Opener, inputs []spill.ID, of spill.Range, opt spill.ReaderOptions) (*spill.Reader, error)
}

// EdgeOptions configure an exchange. The zero value is valid.
type EdgeOptions struct {
	BatchSize      int // records; default shuffle.DefaultBatchSize
	Credit         int // bytes for each partition; default shuffle.DefaultCredit
	MaxParallelism int // default flow.DefaultMaxParallelism
	// Subtask is the producer's index. Each producer starts rebalancing at a different partition.
	Subtask int
	// Hashes makes the record-count audit of the exchange track sums of record hashes as well as counts.
	Hashes bool
	// BatchBytes is the size after which a batch is sent. Default: that of the router.
	BatchBytes int
	// Rand makes the gate choose randomly among ready channels, for tests.
	Rand *rand.Rand
}

// HashFunc computes the key hashes of a column of records and appends them to dst. It is stored in graph.Exchange.Impl
// for hash exchanges.
type HashFunc[T any] func(vals []T, dst []flow.Hash) []flow.Hash

// EdgeOf returns the Edge for type T.
func EdgeOf[T any]() Edge { return edge{recordsOf[T]{}} }

// edge is the same code for all types; records is what it has to ask about one.
type edge struct{ of records }

type records interface {
	exchanged() (*shuffle.Type, error)
	output() Attacher
	// hashes is impl, a HashFunc of the type, for exchanges; nil where it is none.
	hashes(impl any) shuffle.Hashes
}

type recordsOf[T any] struct{}

func (recordsOf[T]) exchanged() (*shuffle.Type, error) { return shuffle.TypeOf[T]() }
func (recordsOf[T]) output() Attacher                  { return &Output[T]{} }
func (recordsOf[T]) hashes(impl any) shuffle.Hashes {
	hash, ok := impl.(HashFunc[T])
	if !ok {
		return nil
	}
	return shuffle.HashesOf(hash)
}

func (e edge) Check() error {
	_, err := e.of.exchanged()
	return err
}

func (e edge) NewOutput() Attacher { return e.of.output() }

func (e edge) NewGate(n int, opt EdgeOptions) (shuffle.Gate, []shuffle.Sender, error) {
	t, err := e.of.exchanged()
	if err != nil {
		return nil, nil, err
	}
	g, senders := local.NewGate(t, n, local.Options{Credit: opt.Credit, Hashes: opt.Hashes, Rand: opt.Rand})
	return g, senders, nil
}

func (e edge) NewReplay(receiver any, data []byte, keep func(flow.Hash) bool, opt EdgeOptions) (shuffle.Replayer, error) {
	t, err := e.of.exchanged()
	if err != nil {
		return nil, err
	}
	r, err := shuffle.NewReplay(t, data, receiver, keep, opt.Hashes)
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (e edge) NewWriter(ctx context.Context, x graph.Exchange, senders []shuffle.Sender, opt EdgeOptions) (shuffle.Writer, error) {
	t, err := e.of.exchanged()
	if err != nil {
		return nil, err
	}
	ro := shuffle.RouterOptions{BatchSize: opt.BatchSize, BatchBytes: opt.BatchBytes, Sums: opt.Hashes}
	switch x.Kind {
	case graph.Forward:
		return shuffle.NewForward(ctx, t, senders[0], ro), nil
	case graph.Broadcast:
		return shuffle.NewBroadcast(ctx, t, senders, ro), nil
	case graph.Rebalance:
		return shuffle.NewRebalance(ctx, t, senders, opt.Subtask, ro), nil
	case graph.Hash:
		hash := e.of.hashes(x.Impl)
		if hash == nil {
			return nil, fmt.Errorf("operator: hash exchange of %s has a key of type %T", t.Go(), x.Impl)
		}
		groups := opt.MaxParallelism
		if groups == 0 {
			groups = flow.DefaultMaxParallelism
		}
		return shuffle.NewHash(ctx, t, senders, groups, hash, ro), nil
	}
	return nil, fmt.Errorf("operator: exchange of unknown kind %s", x.Kind)
}
