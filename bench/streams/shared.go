//go:build unix

package main

import (
	"errors"
	"math"
	"math/rand/v2"
	"net/http"
	"strconv"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// replicated measures the latency of three servers, and the time from a failure of the leader to the next write.
func (r *rig) replicated() error {
	if err := r.startWeir(localcluster.Options{Servers: 3, Streams: map[string]any{"storage": "replicated"}}); err != nil {
		return err
	}
	c, err := r.create("single", 1, kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(time.Second))
	if err != nil {
		return err
	}
	defer c.Close()
	write := r.produceOne(c)
	err = errors.Join(r.latency(acknowledgement, write), r.commitObjects(write))
	for i := 0; i < 3 && err == nil; i++ {
		err = errors.Join(r.failOver("a write after the leader is killed", syscall.SIGKILL, write),
			r.failOver("a write after the leader goes silent", syscall.SIGSTOP, write))
	}
	return err
}

// commitObjects measures the conditional write with which a job or a database commits, from the leader's host. It
// alternates with records, so that both meet the same conditions.
func (r *rig) commitObjects(produce func(int) error) error {
	leader, err := r.cluster.Leader(r.ctx)
	if err != nil {
		return err
	}
	remote, err := weirstore.OverHTTP(client.Config{Addresses: []string{leader.HTTP}})
	if err != nil {
		return err
	}
	defer remote.Close()
	st, err := weirstore.Open(remote, weirstore.Root+"jobs/bench/log")
	if err != nil {
		return err
	}
	var produced, committed []time.Duration
	for i := 0; i < 2000 && err == nil; i++ {
		started := time.Now()
		err = produce(i)
		produced = append(produced, time.Since(started))
		started = time.Now()
		err = errors.Join(err, st.PutIfAbsent(r.ctx, strconv.Itoa(i), recordOf(i).Value))
		committed = append(committed, time.Since(started))
	}
	r.reportMedian("a commit on weir://, p50", committed)
	r.reportMedian("a record between those commits, p50", produced)
	return err
}

func (r *rig) failOver(what string, fault syscall.Signal, write func(int) error) error {
	var leader *localcluster.Node
	for leader == nil {
		if err := errors.Join(r.cluster.Ready(r.ctx), write(0)); err != nil {
			return err
		}
		time.Sleep(time.Second)
		if s, err := r.cluster.Client(token.Read).StreamStatus(r.ctx); err == nil && s.UnderReplicated == 0 {
			leader = r.cluster.Node(s.Leader)
			if s.Spread { // In the worst case, the partition and the root fail together.
				if _, err := r.cluster.Run(r.ctx, "stream", "reassign", "single", "--to", s.Leader); err != nil {
					return err
				}
			}
		}
	}
	if err := write(0); err != nil {
		return err
	}
	started, err := time.Now(), leader.Signal(fault)
	time.Sleep(20 * time.Millisecond) // the signal must arrive before the write
	err = errors.Join(err, write(0))
	r.report(what, time.Since(started).Seconds()*1000, "ms")
	return errors.Join(err, leader.Kill(), leader.Start(r.ctx))
}

// bucket produces 200 records a second to bucket-only storage.
func (r *rig) bucket() error {
	s3 := storetest.NewS3()
	defer s3.Close()
	s3.Refuse(func(request *http.Request) int {
		median := 25 * time.Millisecond
		if request.Method == http.MethodPut {
			median = 100 * time.Millisecond
		}
		time.Sleep(time.Duration(float64(median) * math.Exp(0.4*rand.NormFloat64())))
		return 0
	})
	if err := r.startWeir(localcluster.Options{
		Streams: map[string]any{"storage": "bucket", "bucket": s3.Location("bucket/streams")}, Env: []string{"AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret"},
	}); err != nil {
		return err
	}
	c, err := r.create("single", 1)
	if err != nil {
		return err
	}
	defer c.Close()
	var outcome kgo.FirstErrPromise
	took := make([]time.Duration, 2000)
	for i := range took {
		time.Sleep(5 * time.Millisecond)
		started, done := time.Now(), outcome.Promise()
		c.Produce(r.ctx, recordOf(i), func(record *kgo.Record, err error) {
			took[i] = time.Since(started)
			done(record, err)
		})
	}
	err = outcome.Err()
	r.reportMedian(acknowledgement, took)
	return err
}
