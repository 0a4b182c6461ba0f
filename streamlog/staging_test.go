package streamlog

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/tenant"
)

var stampedOnAppend = Config{"message.timestamp.type": "LogAppendTime"}

func withLargeCommits(o *Options) { o.testing.maxInline = 1 }

func TestCommitAcrossShardsSurvivesFaults(t *testing.T) {
	for name, adjust := range map[string]func(*Options){"small": nil, "large": withLargeCommits} {
		t.Run(name, func(t *testing.T) {
			atEachStep(t, stampedOnAppend, adjust, func(r *commitRig, disturb func(func() error)) {
				r.upload("u", 1, "b")
				add := func(t *Transaction) error {
					return errors.Join(addEverywhere("a")(t), t.AddUpload(0, "u", 3), addEverywhere("c")(t))
				}
				disturb(func() error {
					err := r.persist(func() error {
						if root := r.root(); root.Sinks(r.st) != nil {
							return root.AwaitCommits(r.t.Context(), r.st)
						}
						err := r.commit(testSink, 1, add)
						if _, missing := errors.AsType[*MissingUploadsError](err); missing {
							return r.commit(testSink, 1, addEverywhere("a", "b", "c"))
						}
						return err
					})
					return errors.Join(err, r.checkStable(3))
				})
				r.fails(r.commit(testSink, 1, addEverywhere("again")), ErrConflict)
				r.expectEverywhere("a", "b", "c")
				r.expectOneTime("b")
				r.expectVersion(AsOf{Checkpoint: 1}, "[[{0 3}] [{0 3}] [{0 3}]]")
			})
		})
	}
}

func (r *commitRig) expectOneTime(value string) {
	r.t.Helper()
	var found []int64
	for i := range int32(3) {
		all, times := r.read(i)
		found = append(found, times[slices.Index(all, value)])
		if !slices.IsSorted(times) || found[i] != found[0] {
			r.t.Fatalf("partition %d has %q at the times %d, and partition 0 has %q at %d", i, all, times, value, found[0])
		}
	}
}

func TestStagingStopsTheClockButNotTheProducers(t *testing.T) {
	withCommitRig(t, stampedOnAppend, nil, func(r *commitRig) {
		finish := r.stall(func() error { return r.commit("a/sink", 1, addEverywhere("slow")) })
		r.expectEverywhere()
		r.write(1, "first")
		r.restartFromSnapshot(1)
		r.must(r.Log(1).Maintain(r.t.Context()))
		r.advance(time.Second)
		r.write(1, "second")
		if all, times := r.read(1); len(all) != 2 || times[0] != times[1] {
			r.t.Fatalf("got %q at the times %d", all, times)
		}
		r.must(r.commit("b/sink", 1, func(t *Transaction) error { return t.Add(0, 1, build(batch.NoProducer, "overtaking")) }))
		r.must(finish())
		r.expectOneTime("slow")
	})
}

func TestOnlyOneOfTwoStagedCommitsOfASinkSucceeds(t *testing.T) {
	withCommitRig(t, nil, nil, func(r *commitRig) {
		finish := r.stall(func() error { return r.commit(testSink, 1, addEverywhere("zombie")) })
		r.must(r.commit(testSink, 1, addEverywhere("a")))
		r.fails(finish(), ErrConflict)
		r.Settle()
		r.expectEverywhere("a")
	})
}

func TestRefusedCommitWritesNothing(t *testing.T) {
	withCommitRig(t, Config{"max.message.bytes": "200"}, nil, func(r *commitRig) {
		r.fails(r.commit(testSink, 1, func(t *Transaction) error {
			return errors.Join(addEverywhere("a")(t), t.Add(0, 2, build(batch.NoProducer, strings.Repeat("x", 300))))
		}), batch.ErrTooLarge)
		r.Stop(2)
		r.fails(r.commit(testSink, 1, addEverywhere("a")), ErrUnavailable)
		r.Start(2)
		r.expectEverywhere()

		finish := r.stall(func() error { return r.commit(testSink, 1, addEverywhere("a")) })
		r.must(r.Root().Delete(r.t.Context(), r.st))
		r.fails(finish(), ErrNotFound)
	})
}

func TestCommitInSeveralRequests(t *testing.T) {
	withCommitRig(t, nil, nil, func(r *commitRig) {
		want := numbered(20, 500_000)
		r.repeating.Store(true)
		r.must(r.commit(testSink, 1, func(t *Transaction) (err error) {
			for _, v := range want {
				err = errors.Join(err, t.Add(0, 1, build(batch.NoProducer, v)))
			}
			return err
		}))
		r.Restart(1)
		if got, _ := r.read(1); !slices.Equal(got, want) {
			r.t.Fatalf("got %.8q, want %.8q", got, want)
		}
	})
}

func TestCorruptStagedBatchesAreReported(t *testing.T) {
	withCommitRig(t, nil, nil, func(r *commitRig) {
		finish := r.stall(func() error { return r.commit(testSink, 1, addEverywhere("a", "b")) })
		l := r.Log(1)
		var staged span
		l.inspect(func(s *state) { staged = s.staging.staged[1].batches.spans[0] })
		f, err := l.o.FS.OpenReadWrite(l.dir.Join(staged.file.Name), vfs.WriteCategoryUnspecified)
		r.must(err)
		_, err = f.WriteAt([]byte("damage"), int64(staged.index.at(1).position))
		r.must(errors.Join(err, f.Close(), finish(), r.checkStable(2)))
		reader := l.NewReader()
		defer reader.Close()
		_, _, err = reader.Read(nil, Partition{"s", 1}, 0, 1000)
		r.fails(err, ErrCorrupt)
		r.must(r.commit(testSink, 2, addEverywhere("c")))
	})
}

func TestUploadsBypassTheRoot(t *testing.T) {
	for _, adjust := range []func(*Options){nil, withLargeCommits} {
		withCommitRig(t, nil, adjust, func(r *commitRig) {
			for _, sequence := range []int64{1, 1, 2, 1} {
				r.upload("u", sequence, fmt.Sprint(sequence))
			}
			r.fails(r.Log(1).Upload("", r.st, "u", 3, []Frame{{2, build(batch.NoProducer, "x")}}), ErrNotLeader)
			var committed *Transaction
			r.must(r.commit(testSink, 1, func(t *Transaction) error {
				committed = t
				return t.AddUpload(0, "u", 6)
			}))
			if committed.Relayed() != 0 {
				r.t.Errorf("the root has relayed %d bytes", committed.Relayed())
			}
			r.expectNoUploads()

			r.upload("incomplete", 2, "x")
			r.fails(r.commit(testSink, 2, func(t *Transaction) error { return t.AddUpload(0, "incomplete", 6) }), ErrConflict)
			r.expectNoUploads()
			r.upload("abandoned", 1, "x")
			r.advance(uploadLease + 2*time.Minute)
			r.expectNoUploads()
			r.expectEverywhere("1", "2")
		})
	}
}

func (r *commitRig) expectNoUploads() {
	r.t.Helper()
	for shard := range Shard(3) {
		l := r.Log(shard)
		l.inspect(func(*state) {
			if all := l.mu.staging.uploads; len(all.byKey) > 0 || slices.ContainsFunc(all.total[:], func(u tenant.Usage) bool { return u.Total != 0 }) {
				r.t.Errorf("shard %d has the uploads %+v", shard, all)
			}
		})
	}
}

func TestUploadsAreBounded(t *testing.T) {
	table := uploadTable{byKey: map[uploadKey]*sinkUpload{}}
	var got []string
	for i := range 4 {
		onDisk, err := table.admit(uploadKey{ID: fmt.Sprint(i)}, new(sinkUpload), []stagedBatch{{size: maxUploadMemory / 2}}, maxUploadMemory, 2*maxUploadMemory)
		got = append(got, fmt.Sprint(onDisk, errors.Is(err, ErrUnavailable)))
	}
	if want := []string{"false false", "false false", "true false", "false true"}; !slices.Equal(got, want) {
		t.Errorf("on the disk and refused: got %q, want %q", got, want)
	}
}

func TestTokenLeavesRoomForTheUploadsOfOthers(t *testing.T) {
	withCommitRig(t, nil, func(o *Options) { o.testing.maxInline = 1 }, func(r *commitRig) {
		frames := []Frame{{1, build(batch.NoProducer, "a")}}
		var err error
		for i := 0; i <= maxUploadFiles && err == nil; i++ {
			err = r.Log(1).Upload("greedy", r.st, fmt.Sprint(i), 1, frames)
		}
		r.fails(err, ErrUnavailable)
		r.must(r.Log(1).Upload("modest", r.st, "other", 1, frames))
	})
}

func TestAppendRecordsAcrossShards(t *testing.T) {
	atEachStep(t, nil, nil, func(r *commitRig, disturb func(func() error)) {
		r.must(r.commit(testSink, 1, addEverywhere("a")))
		records := []batch.Record{{Value: []byte("b")}}
		root := r.Root()
		var offsets map[int32]int64
		var err error
		disturb(func() error {
			offsets, err = root.AppendRecords(r.t.Context(), r.st, map[int32][]batch.Record{0: records, 1: records, 2: records})
			return nil
		})
		if err != nil && r.Root() != root { // Only the failure of the root leaves the outcome unknown.
			r.fails(err, ErrClosed)
			r.Settle()
			outcome, _ := r.read(0)
			r.expectEverywhere(outcome...)
			return
		}
		if err != nil || !maps.Equal(offsets, map[int32]int64{0: 1, 1: 1, 2: 1}) {
			r.t.Fatalf("got the offsets %v (%v)", offsets, err)
		}
		r.expectEverywhere("a", "b")
	})
}

func TestAppendCopiesAcrossShards(t *testing.T) {
	withCommitRig(t, Config{MirrorSource: "cluster/topic"}, nil, func(r *commitRig) {
		mirror := func(value string, offset int64, after ...int64) error {
			b := build(batch.NoProducer, value)
			b.Assign(offset, 7)
			return r.Root().AppendCopies(r.t.Context(), r.st, map[int32]Copy{0: {after[0], b}, 1: {after[1], b}, 2: {after[2], b}})
		}
		r.must(mirror("a", 5, 0, 0, 0))
		r.fails(mirror("x", 9, 6, 6, 0), ErrConflict)
		r.must(mirror("b", 1<<32, 6, 6, 6))
		const end = 1<<32 + 1
		finish := r.stall(func() error { return mirror("x", end, end, end, end) })
		r.must(r.Root().Alter(r.t.Context(), "s", false, func(st *Stream) error {
			delete(st.Config, MirrorSource)
			return nil
		}))
		r.fails(finish(), ErrConflict)
		r.must(r.checkStable(end))
		r.expectEverywhere("a", "b")
	})
}
