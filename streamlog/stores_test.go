package streamlog

import (
	"bytes"
	"errors"
	"testing"

	"github.com/weirflow/weir/streamlog/internal/memstores"
)

var sharedStores = memstores.TakeOvers

// TestSharedStores imports a log into each kind of store, and then uses all its features under a series of leaders.
func TestSharedStores(t *testing.T) {
	for kind, takeOver := range sharedStores(t) {
		t.Run(kind, func(t *testing.T) {
			o := withBucket(Options{ExtentSize: 20_000})
			o.testing.maxInline = 100
			o.testing.pack = packLimits{spans: 1, files: 2, references: 2, pageSpans: 2}
			r, ctx := newRig(t, o), t.Context()
			p, want, start := r.create("s", 2, nil), numbered(30, 1000), int64(0)
			r.write(p, want...)
			r.must(r.offload(ctx))
			r.close()
			var err error
			r.options.Store, err = takeOver()
			r.must(err)
			r.must(beginImport(r.options.Store)) // an earlier attempt was interrupted
			if r.open() == nil {
				t.Fatal("an incomplete import was opened")
			}
			r.must(errors.Join(Import(r.options), r.open()))
			for round := range uint64(4) {
				more := numbered(25, 1000+int(round))
				r.write(Partition{"s", 1}, "another partition")
				r.write(p, more[:24]...)
				want, start = append(want, more...), start+20
				r.must(errors.Join(r.commit(round+1, p, more[24]), r.DeleteRecords(ctx, map[Partition]int64{p: start}), r.Maintain(ctx), r.offload(ctx)))

				former := r.Log
				r.options.Store, err = takeOver()
				r.must(err)
				r.must(r.open())
				if err := former.DeleteRecords(ctx, map[Partition]int64{p: start + 1}); err == nil || former.Confirm(ctx) == nil {
					t.Error("the former leader has not been fenced")
				}
				r.must(errors.Join(former.Close(), r.Confirm(ctx)))
				r.expect(p, start, want[start:]...)
			}
			if len(r.packs()) == 0 {
				t.Error("the index has not been packed")
			}
			var backup bytes.Buffer
			r.must(r.Backup(ctx, &backup))
			r.options.Store = nil
			r.must(r.restore(backup.Bytes()))
			r.expect(p, start, want[start:]...)
		})
	}
}
