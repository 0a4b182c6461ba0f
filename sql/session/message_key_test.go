package session

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

func TestKeyFormat(t *testing.T) {
	for _, c := range []struct{ key, format, want string }{
		{"k", "json", `{"k":"a"}`},
		{"k", "raw", "a"},
		{"n", "raw", "\x00\x00\x01\x02"},
		{"k", "avro", "\x02a"},
		{"k", "xml", "error: the formats of keys are"},
		{"k, n", "raw", "error: requires exactly one column"},
		{"d", "raw", "error: does not support the type date"},
	} {
		written := collect.New[connector.Message]()
		d := connector.Driver{Name: "topic", Takes: flow.AllChanges,
			Write: func(*connector.Definition) (operator.Sink[connector.Message], error) { return written, nil }}
		err := run(t.Context(), t, fmt.Sprintf(`CREATE TABLE o (k text, n int, d date, PRIMARY KEY (%s) NOT ENFORCED)
			WITH (connector = 'topic', 'key.format' = '%s'); INSERT INTO o SELECT 'a', 258, DATE '2026-01-01'`, c.key, c.format),
			&Session{Options: Options{Drivers: []connector.Driver{d}}})
		if want, ok := strings.CutPrefix(c.want, "error: "); ok {
			if !strings.Contains(fmt.Sprint(err), want) || written.Len() > 0 {
				t.Errorf("the key (%s) as %s: the error is %v, want %s", c.key, c.format, err, want)
			}
		} else if got := written.Results(); err != nil || len(got) != 1 || string(got[0].Key) != c.want {
			t.Errorf("the key (%s) as %s: the messages are %+v, %v; want the key %q", c.key, c.format, got, err, c.want)
		}
	}
}
