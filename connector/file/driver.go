package file

import (
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Driver exposes the lines of files as unbounded tables. It either tails growing files (follow = '1 s') or monitors a
// directory for new files ('source.monitor-interval' = '10 s').
func Driver() connector.Driver {
	return connector.Driver{Name: "file", Read: func(d *connector.Definition) (operator.Source[connector.Message], error) {
		path, err := d.Need("path")
		if err != nil {
			return nil, err
		}
		var opts []TextOption
		for name, of := range map[string]func(time.Duration) TextOption{
			"follow":                  func(every time.Duration) TextOption { return Follow(every) },
			"source.monitor-interval": func(every time.Duration) TextOption { return Watch(every) },
		} {
			every, err := d.Duration(name)
			if err != nil {
				return nil, err
			}
			if every > 0 {
				opts = append(opts, of(every))
			}
		}
		if format := d.Option("value.format", "format"); strings.HasPrefix(format, "debezium-") || strings.HasPrefix(format, "canal-") {
			opts = append(opts, SourceOption(func(s *settings) { s.sequential = true })) // A deletion must not overtake its insertion.
		}
		return connector.ConvertEach(Text(path, opts...), func(line string) connector.Message {
			return connector.Message{Value: []byte(line), Time: flow.MinTime}
		}), nil
	}}
}
