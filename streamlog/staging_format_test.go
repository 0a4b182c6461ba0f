package streamlog

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/vmihailenco/msgpack/v5"
)

// TestStoredStaging fixes the keys that docs/format/stream-commits.md specifies.
func TestStoredStaging(t *testing.T) {
	ids := []partitionID{{1, 2}}
	admitted := admission{"id", ProducerEpoch{3, 4}}
	open := commitOpening{5, copiesCommit, ids}
	stop := clockStop{5, 6, []int64{7}}
	end := receipt{Number: 5, Starts: map[int32]int64{2: 8}}
	pin := versionPin{1, "p", []int64{9}, 10, 11}
	expand := strings.NewReplacer(
		"ADMISSION", "[name:id producer:[epoch:4 id:3]]",
		"OPEN", "[kind:2 number:5 partitions:[[p:2 s:1]]]",
		"STOP", "[counts:[7] number:5 time:6]",
		"END", "[number:5 starts:[2:8]]",
		"PIN", "[name:p starts:[9] stream:1 time:11 until:10]",
	)
	for _, c := range []struct {
		value any
		want  string
	}{
		{
			txnOrder{&admitted, &txnEnding{admitted.Producer, true}, &pinOrder{1, "p", 10, 12, 13}, &open, &commitEnding{5, 6}},
			"[end:[commit:true producer:[epoch:4 id:3]] end_commit:[number:5 time:6] open:ADMISSION open_commit:OPEN " +
				"pin:[limit:13 name:p number:12 stream:1 until:10]]",
		},
		{
			stagingChange{&registration{5, []Shard{1}}, 5, &open, &stop, &end, &admissionChange{admitted, ids}, &pinChange{pin, 12, 14}},
			"[admit:[admission:ADMISSION partitions:[[p:2 s:1]]] decide:5 end:END open:OPEN pin:[earliest:14 number:12 pin:PIN] " +
				"register:[number:5 shards:[1]] stop:STOP]",
		},
		{
			stagingSnapshot{5, map[uint64][]Shard{5: {1}}, []storedCommit{{open, &stop, partitionState{End: 70}}}, []receipt{end},
				[]storedStaging{{ids[0], map[int64]admission{3: admitted}, 14}}},
			"[appended:[END] last:5 partitions:[[admitted:[3:ADMISSION] earliest:14 partition:[p:2 s:1]]] " +
				"staged:[[batches:[0 70 0 <nil>] open:OPEN stop:STOP]] undecided:[5:[1]]]",
		},
		{txnHandover{map[int64]admission{3: admitted}, 14, []versionPin{pin}}, "[admitted:[3:ADMISSION] earliest:14 pins:[PIN]]"},
	} {
		decoder := msgpack.NewDecoder(bytes.NewReader(encodeMessage(c.value)))
		decoder.SetMapDecoder(func(d *msgpack.Decoder) (any, error) { return d.DecodeUntypedMap() })
		stored, err := decoder.DecodeInterface()
		if got := strings.ReplaceAll(fmt.Sprint(stored), "map[", "["); err != nil || got != expand.Replace(c.want) {
			t.Errorf("%T is stored as %s (%v), want %s", c.value, got, err, expand.Replace(c.want))
		}
	}
}
