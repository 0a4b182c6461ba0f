package kafka

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/table"
)

// NewClient returns a client for tools, which the caller must close. properties are those of Kafka's Java client, as
// a table has them after the prefix "properties.". unused names those that concern neither security nor the client id.
func NewClient(brokers []string, properties map[string]string) (_ *kgo.Client, unused []string, _ error) {
	options := map[string]string{"topic": "any", "brokers": strings.Join(brokers, ",")}
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		options["properties."+name] = properties[name]
		if !strings.HasPrefix(name, "ssl.") && !strings.HasPrefix(name, "sasl.") && name != "security.protocol" && name != "client.id" {
			unused = append(unused, name)
			delete(options, "properties."+name)
		}
	}
	given := newTableOptions(connector.Define("", table.Schema{}, options))
	if given.Err() != nil {
		return nil, nil, given.Err()
	} else if err := given.Unknown(); err != nil {
		return nil, nil, err
	}
	var o sourceOptions
	o.ensureDefaults(given.brokers)
	for _, option := range given.source {
		option.applySource(&o)
	}
	client, err := o.client()
	return client, unused, err
}
