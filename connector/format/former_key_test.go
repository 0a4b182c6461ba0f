package format

import (
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

func TestFormerKeys(t *testing.T) {
	schema := table.Schema{Columns: []table.Column{{Name: "k", Type: table.Int32.Of()}}, Key: []string{"k"}}
	messages := []connector.Message{{Key: []byte(`{"id":1}`), Value: []byte(`{}`)}, {Key: []byte(`{"k":1}`), Value: []byte(`{}`)},
		{Key: []byte(`{"k":1,"part":2}`)}}
	for former, want := range map[string][]string{"id, k;part": {`{"k":1}`}, "k;part": {`{"k":1}`, "bad: 'key.former-fields' = 'id'"}} {
		m := must(Open(connector.Define("t", schema, Options{formerOption: former}), Layout{Upsert: true}))
		var reasons []string
		c := must(must(m.NewDecoder(t.Context(), schema.Key)).Decode(messages, func(r operator.BadRecord) error {
			reasons = append(reasons, "bad: "+r.Reason)
			return nil
		}))
		expect(t, append(rowsOf(schema.Columns, &c), reasons...), want...)
	}
	if _, err := Open(connector.Define("t", schema, Options{formerOption: "k"}), Layout{Upsert: true}); err == nil {
		t.Error("the present key was accepted as a former one")
	}
}
