package schemaregistry

import (
	"errors"
	"testing"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/shardtest"
)

func TestEveryShardValidates(t *testing.T) {
	expect := func(err, want error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
	c := shardtest.New(t, 2, nil)
	root, err := Open(c.Root())
	expect(err, nil)
	_, err = Open(c.Log(1))
	expect(err, nil)
	_, err = c.Root().Create(t.Context(), streamlog.Stream{Name: "s", Partitions: 2, Config: streamlog.Config{"confluent.value.schema.validation": "true"}}, false)
	expect(err, nil)
	c.Settle()
	write := func(value string) error {
		data := batch.Build(batch.Producer{ID: -1, Epoch: -1, Sequence: -1}, batch.Record{Value: []byte("\x00\x00\x00\x00" + value)})
		_, err := c.Log(1).Append(t.Context(), streamlog.Partition{Stream: "s", Index: 1}, data)
		return err
	}
	expect(write("\x01\x02"), batch.ErrInvalid)
	_, err = root.change(t.Context(), func(_ *catalog, put change) (any, error) {
		v := version{Subject: "s-value", Number: 1, ID: 1}
		put.set(schemaKey+"1", definition{Schema: `"int"`})
		put.set(v.key(), v)
		return nil, nil
	})
	expect(err, nil)
	expect(write("\x01\x02"), nil)

	c.Stop(streamlog.Root)
	expect(write("\x01\x02"), nil)
	expect(write("\x01\xff"), batch.ErrInvalid)
	expect(write("\x02\x02"), streamlog.ErrUnavailable) // The root may have registered it.
}
