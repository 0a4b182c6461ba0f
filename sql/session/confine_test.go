//go:build unix

package session

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/sql/parse"
)

// TestConfined reaches for planted files in every way that SQL can name a file. Each statement works without a policy.
func TestConfined(t *testing.T) {
	root := t.TempDir()
	at := func(name string) string { return filepath.Join(root, name) }
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	sql := func(text string) ([]string, error) {
		return ask(t, strings.ReplaceAll(text, "ROOT", root), Session{Options: Options{Parallelism: 1, Drivers: []connector.Driver{delta.Driver(), iceberg.Driver()}}})
	}
	write := func(options string) string {
		return "CREATE TABLE t (a text) WITH (" + options + "); INSERT INTO t SELECT 'planted'"
	}
	for _, name := range []string{"data/plain/a.json", "data/secrets/a.json", "other/a.json"} {
		must(errors.Join(os.MkdirAll(filepath.Dir(at(name)), 0o700), os.WriteFile(at(name), []byte(`{"a":"planted"}`+"\n"), 0o600)))
	}
	must(errors.Join(os.MkdirAll(at("data/links"), 0o700), os.Symlink(at("other"), at("data/links/dir")), os.Symlink(at("other/a.json"), at("data/links/a.json"))))

	// A Delta table inside the location, whose log names a data file outside it by a relative path.
	_, err := sql(write("connector = 'delta', path = 'ROOT/other/delta'"))
	must(err)
	must(os.CopyFS(at("data/delta/_delta_log"), os.DirFS(at("other/delta/_delta_log"))))
	logs, _ := filepath.Glob(at("data/delta/_delta_log/*.json"))
	for _, name := range logs {
		data, err := os.ReadFile(name)
		must(errors.Join(err, os.WriteFile(name, []byte(strings.ReplaceAll(string(data), `"path":"`, `"path":"../../other/delta/`)), 0o600)))
	}
	// An Iceberg table inside the location, whose data files are links out of it.
	_, err = sql(write("connector = 'iceberg', path = 'ROOT/data/iceberg'"))
	must(err)
	must(errors.Join(os.Rename(at("data/iceberg/data"), at("other/iceberg")), os.Symlink(at("other/iceberg"), at("data/iceberg/data"))))
	// An Iceberg table inside the location, whose metadata names manifests and data files outside it.
	_, err = sql(write("connector = 'iceberg', path = 'ROOT/other/moved'"))
	must(errors.Join(err, os.CopyFS(at("data/moved/metadata"), os.DirFS(at("other/moved/metadata")))))
	versions, _ := filepath.Glob(at("data/moved/metadata/*.json"))
	for _, name := range versions {
		data, err := os.ReadFile(name)
		must(errors.Join(err, os.WriteFile(name, []byte(strings.Replace(string(data), `other/moved"`, `data/moved"`, 1)), 0o600)))
	}

	denied := []string{
		"SELECT a FROM 'ROOT/other/a.json'",
		"SELECT a FROM 'file://ROOT/other/a.json'",
		"SELECT a FROM 'ROOT/data/../other/a.json'",
		"SELECT a FROM 'ROOT/oth*/a.json'",
		"SELECT a FROM 'ROOT/data/pl*/../../other/a.json'",
		"SELECT a FROM 'ROOT/data/links/a.json'",
		"SELECT a FROM 'ROOT/data/links/d*/*.json'",
		"SELECT a FROM 'ROOT/data/secrets/a.json'",
		"SELECT a FROM 'ROOT/data/sec*/*.json'",
		"CREATE TABLE t (a text) WITH (connector = 'file', path = 'ROOT/other/a.json', follow = '1 s'); SELECT a FROM t LIMIT 1",
		"CREATE TABLE t WITH (connector = 'delta', path = 'ROOT/other/delta'); SELECT a FROM t",
		"CREATE TABLE t WITH (connector = 'delta', path = 'ROOT/data/delta'); SELECT a FROM t",
		"CREATE TABLE t WITH (connector = 'iceberg', path = 'ROOT/data/iceberg'); SELECT a FROM t",
		"CREATE TABLE t WITH (connector = 'iceberg', path = 'ROOT/data/moved'); SELECT a FROM t",
	}
	for _, text := range denied {
		if got, err := sql(text); err != nil || !slices.Equal(got, []string{"planted"}) {
			t.Errorf("without a policy: %s: %q, %v", text, got, err)
		}
	}
	confine.Set(&confine.Policy{Allow: []string{at("data")}, Protect: []string{at("data/secrets")}})
	t.Cleanup(func() { confine.Set(nil) })
	for i, connector := range []string{"connector = 'file', format = 'json'", "connector = 'delta'", "connector = 'iceberg'"} {
		for _, dir := range []string{"other", "data/links/dir", "data/secrets"} {
			denied = append(denied, write(connector+", path = 'ROOT/"+dir+"/written'"))
		}
		options := fmt.Sprintf("%s, path = 'ROOT/data/new/%d'", connector, i)
		_, err := sql(write(options))
		must(err)
		if got, err := sql("CREATE TABLE t (a text) WITH (" + options + "); SELECT a FROM t"); err != nil || !slices.Equal(got, []string{"planted"}) {
			t.Errorf("%s: %q, %v", options, got, err)
		}
	}
	for _, text := range denied {
		if got, err := sql(text); err == nil || !strings.Contains(err.Error(), "access denied to") || len(got) > 0 {
			t.Errorf("%s: %q, %v", text, got, err)
		}
	}
	for _, name := range []string{"other/written", "data/secrets/written"} {
		if _, err := os.Stat(at(name)); err == nil {
			t.Errorf("%s was created", name)
		}
	}
}

func TestSubstitutedValueIsMasked(t *testing.T) {
	for _, value := range []string{"planted-secret", `pl"nted`, "pl"} {
		t.Setenv("TEST_SQL_SECRET", value)
		_, err := ask(t, "CREATE TABLE t (a int) WITH (connector = 'datagen', 'rows-per-second' = '${TEST_SQL_SECRET}'); SELECT * FROM t LIMIT 1",
			Session{Options: Options{Drivers: []connector.Driver{datagen.Driver()}}})
		if _, placed := errors.AsType[*parse.Error](err); !placed || !strings.Contains(err.Error(), "***") || strings.Contains(err.Error(), `"pl`) {
			t.Errorf("%s: %v", value, err)
		}
	}
}
