package opensearch

import (
	"cmp"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Driver exposes indexes to SQL as connector = 'opensearch'. They are write-only: each row is a document, and its
// primary key is the document id. Without a primary key the server assigns ids, and documents may be duplicated after a
// failure.
func Driver() connector.Driver {
	return connector.Driver{Name: "opensearch", Takes: flow.AllChanges, ByKey: true, Write: func(d *connector.Definition) (operator.Sink[connector.Message], error) {
		url, err := d.Need("url", "hosts")
		if err != nil {
			return nil, err
		}
		var opts []Option
		if len(d.Schema.Key) == 0 {
			opts = append(opts, AtLeastOnce())
		}
		return DocumentSink(url, cmp.Or(d.Option("index"), d.Name), func(m connector.Message) Document {
			return Document{ID: m.ID(), Source: m.Value, Deleted: !m.Change.There()}
		}, opts...), nil
	}}
}
