package redis

import (
	"cmp"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Driver exposes tables to SQL as connector = 'redis'. They are write-only: each row is stored as a JSON string under
// its primary key, preceded by a prefix.
func Driver() connector.Driver {
	return connector.Driver{Name: "redis", Takes: flow.AllChanges, ByKey: true, Write: func(d *connector.Definition) (operator.Sink[connector.Message], error) {
		url, err := d.Need("url")
		if err != nil {
			return nil, err
		}
		if len(d.Schema.Key) == 0 {
			return nil, flow.CodeKeyRequired.Wrap(&connector.OptionError{Option: "connector", Reason: "is redis, which stores rows by key"},
				flow.AddPrimaryKey.Remedy())
		}
		ttl, err := d.Duration("ttl")
		prefix := cmp.Or(d.Option("key-prefix"), d.Name+":")
		return Sink(url, func(m connector.Message) Entry {
			if !m.Change.There() {
				return Delete(prefix + m.ID())
			}
			return Set(prefix+m.ID(), string(m.Value)).Expire(ttl)
		}), err
	}}
}
