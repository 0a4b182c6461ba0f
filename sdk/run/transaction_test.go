package run_test

import (
	"context"
	"errors"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// transactionSize is the number of records in each transaction of transactions.
const transactionSize = 500

// transactions is an unbounded source of consecutive numbers, in pages of ten.
func transactions(pagesPerSecond float64) connector.Source[int, int] {
	return connector.Source[int, int]{Kind: "transactions", Endless: true, Transactional: true, Rate: pagesPerSecond, Buffer: 1 << 10,
		Fetch: func(_ context.Context, from connector.Split[int], page *connector.Page[int, int]) error {
			for page.Next = from.At; page.Next < from.At+10; page.Next++ {
				page.Append(page.Next, flow.MinTime)
			}
			page.InTransaction = page.Next%transactionSize != 0
			return nil
		}}
}

// runTransactions runs a job until its sink has three more transactions. The sink must never have part of one.
func runTransactions(t *testing.T, p *sdk.Pipeline, sink *collect.Sink[int], o run.Options) {
	t.Helper()
	check := func() int {
		n := sink.Len()
		if n%transactionSize != 0 {
			t.Errorf("the sink has committed %d records, which includes part of a transaction of %d", n, transactionSize)
		}
		return n
	}
	goal, stop := sink.Len()+3*transactionSize, make(chan struct{})
	stopOnce := sync.OnceFunc(func() { close(stop) })
	o.Stop, o.OnEpoch = stop, func(run.EpochStats) {
		if check() >= goal {
			stopOnce()
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	if err := run.Run(ctx, p, o); !errors.Is(err, run.ErrStopped) {
		t.Fatal(err)
	}
	check()
}

// TestCheckpointsHaveWholeTransactions stops a job in each way and resumes it with another parallelism. Its async
// operator, its backpressure and its alignment timeout would each put part of a transaction into a checkpoint.
func TestCheckpointsHaveWholeTransactions(t *testing.T) {
	sink, dir := collect.New[int](), t.TempDir()
	for i, onStop := range []run.OnStop{run.StopCheckpoint, run.StopSavepoint, run.StopDrain} {
		p := sdk.New("transactions")
		numbers := sdk.KeyBy(sdk.Read(p, transactions(0)), func(n int) int { return n })
		slow := sdk.AsyncMap(sdk.Reduce(numbers, func(a, _ int) int { return a }), func(_ context.Context, n int) (int, error) {
			time.Sleep(100 * time.Microsecond)
			return n, nil
		}, sdk.Async{Capacity: 8})
		sdk.Write(slow, sink)
		o := run.Options{Parallelism: 3 - i, BatchSize: 7, Credit: 1 << 10, Epoch: time.Millisecond, AlignTimeout: time.Microsecond,
			Durable: run.Durable{State: filepath.Join(dir, "state"), OnStop: onStop}}
		if onStop == run.StopSavepoint {
			o.Savepoint = filepath.Join(dir, "savepoint")
		}
		runTransactions(t, p, sink, o)
	}
	seen := make([]bool, sink.Len())
	for _, n := range sink.Results() {
		if n >= len(seen) || seen[n] {
			t.Fatalf("record %d is duplicated, or one before it is lost", n)
		}
		seen[n] = true
	}
}

// TestTransactionOutlastsCheckpointTimeout reads transactions that each take ten times the timeout.
func TestTransactionOutlastsCheckpointTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, sink := sdk.New("long"), collect.New[int]()
		sdk.Write(sdk.Read(p, transactions(1)), sink)
		runTransactions(t, p, sink, run.Options{Parallelism: 1, CheckpointTimeout: 5 * time.Second})
	})
}

// TestBarrierResumesPausedTransaction aligns the watermark of a transactional source with one that never advances, so
// only a waiting barrier makes it read.
func TestBarrierResumesPausedTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, sink := sdk.New("aligned"), collect.New[int]()
		times := sdk.Ascending(func(n int) sdk.Time { return sdk.Time(n) * 1e6 }).WithAlignment("all", 100*time.Second)
		sdk.Write(sdk.ReadTimed(p, transactions(100), times), sink)
		sdk.Write(sdk.ReadTimed(p, slice.Of(1).Unbounded(), times), collect.New[int]())
		stop := make(chan struct{})
		time.AfterFunc(time.Minute, func() { close(stop) })
		committed := 0
		err := run.Run(t.Context(), p, run.Options{Parallelism: 1, CheckpointTimeout: 5 * time.Second, Stop: stop,
			OnEpoch: func(run.EpochStats) { committed++ }})
		if !errors.Is(err, run.ErrStopped) || committed < 10 || sink.Len() != transactionSize {
			t.Errorf("got %v after %d checkpoints, with %d records; want one transaction, and then a paused source",
				err, committed, sink.Len())
		}
	})
}
