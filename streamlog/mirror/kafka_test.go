//go:build integration

package mirror

import (
	"errors"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
)

func TestRealKafka(t *testing.T) {
	if realBroker = os.Getenv("WEIR_KAFKA"); realBroker == "" {
		t.Skip("WEIR_KAFKA names no broker")
	}
	defer func() { realBroker = "" }()
	t.Run("promote", TestMirrorAndPromote)
	t.Run("follow", TestTwoMirrorsFollow)
	t.Run("compacted", testCompacted)
}

// testCompacted waits until Kafka has removed the first record of a key, but not the one of another key after it.
func testCompacted(t *testing.T) {
	r := start(t)
	_, err := r.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")},
		{Name: "segment.ms", Value: new("1")}, {Name: "min.cleanable.dirty.ratio", Value: new("0")}}, r.topic)
	r.must(err)
	r.produce(r.Kafka, true, 0, []byte("replaced"), []byte("kept"))
	var last *kgo.Record
	r.await(func() error {
		last = &kgo.Record{Topic: r.topic, Key: []byte("0"), Value: []byte("later")}
		r.must(r.Kafka.ProduceSync(t.Context(), last).FirstErr())
		reader := r.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.topic: {0: kgo.NewOffset().AtStart()}}))
		defer reader.Close()
		if read := reader.PollRecords(t.Context(), 1).Records(); len(read) == 0 || read[0].Offset == 0 {
			return errors.New("the topic has not been compacted")
		}
		return nil
	})
	r.must(Run(t.Context(), r.Options))
	var offsets []int64
	retained, _ := r.Log().Range(streamlog.Partition{Stream: r.topic})
	reader := r.Log().NewReader()
	defer reader.Close()
	_, err = reader.Records(streamlog.Partition{Stream: r.topic}, retained.Start, func(c batch.Record) bool { offsets = append(offsets, c.Offset); return true })
	if err != nil || len(offsets) < 2 || offsets[0] != 1 || offsets[len(offsets)-1] != last.Offset {
		t.Errorf("the stream has the offsets %d, and the topic ends with %d: %v", offsets, last.Offset, err)
	}
}
