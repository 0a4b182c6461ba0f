package session

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/operator"
)

func TestNotNullIsEnforced(t *testing.T) {
	drivers := []connector.Driver{delta.Driver(), iceberg.Driver(), {Name: "messages",
		Write: func(d *connector.Definition) (operator.Sink[connector.Message], error) {
			d.Option("path")
			return collect.New[connector.Message](), nil
		}}}
	for _, c := range []struct{ constraint, options string }{
		{" NOT NULL", "connector = 'file', format = 'json'"},
		{" NOT NULL", "connector = 'file', format = 'csv'"},
		{" NOT NULL", "connector = 'file', format = 'parquet'"},
		{" NOT NULL", "connector = 'delta'"},
		{" NOT NULL", "connector = 'iceberg'"},
		{" NOT NULL", "connector = 'messages'"},
		{", PRIMARY KEY (q) NOT ENFORCED", "connector = 'iceberg'"},
		{", PRIMARY KEY (q) NOT ENFORCED", "connector = 'delta'"},
	} {
		dir := t.TempDir()
		create := fmt.Sprintf("CREATE TABLE t (id bigint, q bigint%s) WITH (%s, path = '%s'); ", c.constraint, c.options, dir)
		session := func() *Session { return &Session{Options: Options{Parallelism: 1, Drivers: drivers}} }
		for _, insert := range []string{"INSERT INTO t VALUES (1, 1), (2, NULL)", "INSERT INTO t (id) VALUES (3)"} {
			err := run(t.Context(), t, create+insert, session())
			if err == nil || !strings.Contains(err.Error(), `"q" of table t is NOT NULL`) {
				t.Errorf("%s%s: %v", create, insert, err)
			}
		}
		if err := run(t.Context(), t, create+"INSERT INTO t VALUES (NULL, 4)", session()); err != nil {
			t.Fatalf("%s: %v", create, err)
		}
		if strings.Contains(c.options, "messages") {
			continue
		}
		got := linesOf(t, create+"SELECT * FROM t", Session{Options: Options{Drivers: drivers}})
		if want := []string{`{"id":null,"q":4}`}; !slices.Equal(got, want) {
			t.Errorf("%s: the table has %s, want %s", create, got, want)
		}
	}
}
