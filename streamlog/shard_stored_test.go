package streamlog

import (
	"encoding/json"
	"testing"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/streamlog/internal/orders"
)

// The expected texts are those of docs/format/stream-shards.md, in JSON instead of msgpack.
func TestStoredShardCommands(t *testing.T) {
	expect := func(v any, want string) {
		t.Helper()
		var decoded any
		err := msgpack.Unmarshal(encodeMessage(v), &decoded)
		if got, _ := json.Marshal(decoded); err != nil || string(got) != want {
			t.Errorf("got %s (%v), want %s", got, err, want)
		}
	}
	s := newState("")
	s.define(definition{Number: 1, Partitions: 1})
	apply := func(c *command, want string) {
		t.Helper()
		expect(c, want)
		s.applyCommand(c, nil)
	}
	ids := []partitionID{{1, 0}}
	apply(&command{Cursor: 7}, `{"cursor":7}`)
	apply(&command{Shards: &shardsChange{Owners: []shardOwner{{2, "a", 3}}, Publish: []placed{placement{2, 4}.of(ids[0])}}},
		`{"shards":{"owners":[{"epoch":3,"name":"a","shard":2}],"publish":[[1,0,2,4]]}}`)
	begin, _ := s.shards.queues.Begin(ids, 2, Root)
	apply(&command{Queues: begin}, `{"queues":{"begin":[{"from":2,"number":1,"partition":{"p":0,"s":1},"to":0}]}}`)
	apply(&command{Queues: &queuesChange{Stale: []Shard{2}, Tag: "t", Body: []byte{0}, To: []recipient{{Shard: 2}}, Park: ids}},
		`{"queues":{"body":"AA==","park":[{"p":0,"s":1}],"stale":[2],"tag":"t","to":[{"shard":2}]}}`)
	expect(s.snapshotShards(), `{"cursor":7,"exceptions":[{"p":0,"s":1}],"queues":{"bodies":["AA=="],"last_move":1,`+
		`"moves":[{"from":2,"number":1,"partition":{"p":0,"s":1},"to":0}],"parked":[{"body":0,"partitions":[{"p":0,"s":1}],"tag":"t"}],`+
		`"queues":[{"confirmed":0,"shard":0},{"confirmed":0,"orders":[{"body":0,"tag":"t"}],"shard":2,"stale":true}]},"self":0,`+
		`"shards":{"assign":[[1,0,2,4]],"owners":[{"epoch":3,"name":"a","shard":2}],"root_id":"AAAAAAAAAAAAAAAAAAAAAA=="}}`)
	at := &orders.Position{Shard: 2, Number: 1}
	expect(queuesChange{Fresh: []Shard{2}, Finish: ids, Abandon: ids, Confirm: at, Renumber: at},
		`{"abandon":[{"p":0,"s":1}],"confirm":{"number":1,"shard":2},"finish":[{"p":0,"s":1}],"fresh":[2],"renumber":{"number":1,"shard":2}}`)
	expect(order{Copy: []*command{{Delete: 1}}, Sync: []*command{{}}, Trim: []trim{{ids[0], 5, 0}}},
		`{"copy":[{"delete":1}],"sync":[{}],"trim":[{"partition":{"p":0,"s":1},"start":5}]}`)
}
