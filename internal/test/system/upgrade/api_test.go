package upgrade

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"golang.org/x/exp/apidiff"

	"github.com/weirflow/weir/internal/test/kit/compiled"
	"github.com/weirflow/weir/internal/test/kit/released"

	// What a test links decides whether its result may come from the cache.
	_ "github.com/weirflow/weir/api/client"
	_ "github.com/weirflow/weir/api/streams"
	_ "github.com/weirflow/weir/beam/statecache"
	_ "github.com/weirflow/weir/checkpoint/store/cloud"
	_ "github.com/weirflow/weir/checkpoint/store/local"
	_ "github.com/weirflow/weir/checkpoint/store/object"
	_ "github.com/weirflow/weir/checkpoint/store/s3"
	_ "github.com/weirflow/weir/checkpoint/store/storetest"
	_ "github.com/weirflow/weir/connector/blackhole"
	_ "github.com/weirflow/weir/connector/collect"
	_ "github.com/weirflow/weir/connector/collect/scantest"
	_ "github.com/weirflow/weir/connector/collect/sinktest"
	_ "github.com/weirflow/weir/connector/collect/sourcetest"
	_ "github.com/weirflow/weir/connector/console"
	_ "github.com/weirflow/weir/connector/datagen"
	_ "github.com/weirflow/weir/connector/delta"
	_ "github.com/weirflow/weir/connector/evolve"
	_ "github.com/weirflow/weir/connector/file"
	_ "github.com/weirflow/weir/connector/file/hdfs"
	_ "github.com/weirflow/weir/connector/hive"
	_ "github.com/weirflow/weir/connector/hudi"
	_ "github.com/weirflow/weir/connector/hybrid"
	_ "github.com/weirflow/weir/connector/iceberg"
	_ "github.com/weirflow/weir/connector/kafka"
	_ "github.com/weirflow/weir/connector/mysql"
	_ "github.com/weirflow/weir/connector/opensearch"
	_ "github.com/weirflow/weir/connector/postgres"
	_ "github.com/weirflow/weir/connector/redis"
	_ "github.com/weirflow/weir/connector/slice"
	_ "github.com/weirflow/weir/connector/stream"
	_ "github.com/weirflow/weir/flow/codec"
	_ "github.com/weirflow/weir/obs"
	_ "github.com/weirflow/weir/operator/async"
	_ "github.com/weirflow/weir/operator/batch"
	_ "github.com/weirflow/weir/operator/join"
	_ "github.com/weirflow/weir/operator/window"
	_ "github.com/weirflow/weir/sdk/run"
	_ "github.com/weirflow/weir/sdk/sdktest"
	_ "github.com/weirflow/weir/sdk/sql"
	_ "github.com/weirflow/weir/table"
)

const (
	module = "github.com/weirflow/weir"
	root   = "../../../.."

	// releasedAPI holds the declarations of a release, a file for each package.
	releasedAPI = "api.txtar"
)

// promised are the packages that users import.
var promised = []string{
	"sdk/...", "operator/...", "state", "flow", "flow/codec", "table", "obs", "connector/...", "checkpoint/store/...",
	"api", "api/client", "api/streams", "beam/statecache",
}

// accepted are changes that apidiff calls incompatible and that break no program, as TestAPI
// prints them, each with why: a new method of an interface that users only call, for example.
var accepted = map[string]string{
	"22a0842 operator: CommitterContext: old is comparable, new is not": "sinks are given a pointer to it, and have nothing to compare it with",
}

// moved renames the internal packages whose types appear in the declarations of a release. Programs cannot import them.
var moved = strings.NewReplacer(
	module+"/internal/extsort", module+"/internal/engine/extsort",
	module+"/internal/parquet", module+"/internal/format/parquet",
)

// TestAPI compares the packages that users import with those of each release.
func TestAPI(t *testing.T) {
	now := compile(t)
	if released.Update() {
		write(t, now)
		return
	}
	eachRelease(t, func(t *testing.T, r release) { compatible(t, now, r) })
}

func compatible(t *testing.T, now *compiled.Packages, r release) {
	archive, err := txtar.ParseFile(r.file(releasedAPI))
	if err != nil {
		t.Fatal(err)
	}
	if len(archive.Files) < 20 {
		t.Fatalf("%s: only %d packages", releasedAPI, len(archive.Files))
	}
	for _, f := range archive.Files {
		changes, err := compare(now, f.Name, f.Data)
		if err != nil {
			t.Error(err)
		}
		for _, c := range changes {
			if accepted[string(r)+" "+f.Name+": "+c] == "" {
				t.Errorf("%s: %s\n\tPrograms that compile with the release must still compile: keep the old declaration, deprecated if necessary, and add a new one.", f.Name, c)
			}
		}
	}
}

// TestCompare has a release declare what isn't there, or is another thing now.
func TestCompare(t *testing.T) {
	now := compile(t)
	for declaration, want := range map[string]string{
		"func Gone()": "Gone: removed",
		"func Span(d int64) Time; type Time int64":  "Span: changed from func(int64) Time to func(time.Duration) Time",
		"type TaskID struct { Host string }":        "TaskID.Host: removed",
		"type JobID string; func (JobID) Host()":    "JobID.Host: removed",
		"type Batch[T any] struct { Values []int }": "Batch.Values: changed from []int to []T",
		"type KeyGroup uint16":                      "",
	} {
		got, err := compare(now, "flow", []byte("package flow; "+declaration))
		if err != nil || strings.Join(got, "\n") != want {
			t.Errorf("%s: got %q, %v, want %q", declaration, got, err, want)
		}
	}
	if _, err := compare(now, "flow", []byte("package flow; import \"time\"; var Zone time.Gone")); err == nil {
		t.Error("nobody noticed a type that has gone from another package")
	}
	if _, err := compare(now, "flow/gone", []byte("package gone")); err == nil {
		t.Error("nobody noticed that a package has gone")
	}
}

// compile builds the promised packages and finds what they export, and what they import.
func compile(t *testing.T) *compiled.Packages {
	t.Helper()
	patterns := make([]string, len(promised))
	for i, p := range promised {
		patterns[i] = "./" + p
	}
	now, err := compiled.List(token.NewFileSet(), root, patterns...)
	if err != nil {
		t.Fatal(err)
	}
	return now
}

// compare finds what is incompatible in a package, given its declarations in the release.
func compare(c *compiled.Packages, name string, declarations []byte) (changes []string, err error) {
	now, err := c.Import(module + "/" + name)
	if err != nil {
		return nil, fmt.Errorf("the release has the package %s: %w", name, err)
	}
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, name, moved.Replace(string(declarations)), parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, d := range f.Decls {
		if d, ok := d.(*ast.FuncDecl); ok {
			d.Body = &ast.BlockStmt{} // go/types wants one of generic functions, and doesn't look into it
		}
	}
	var wrong []error
	config := types.Config{Importer: c, IgnoreFuncBodies: true, Error: func(err error) { wrong = append(wrong, err) }}
	was, _ := config.Check(module+"/"+name, fset, []*ast.File{f}, nil)
	if wrong != nil {
		return nil, fmt.Errorf("the release's declarations of %s need what is not there any more: %w", name, errors.Join(wrong...))
	}
	for _, c := range apidiff.Changes(was, now).Changes {
		if !c.Compatible {
			changes = append(changes, c.Message)
		}
	}
	return changes, nil
}

// write records the current declarations as those of a new release.
func write(t *testing.T, now *compiled.Packages) {
	t.Helper()
	archive := &txtar.Archive{Comment: []byte("The exported declarations of the release, written by make released.\n")}
	for _, path := range now.Asked {
		name := strings.TrimPrefix(path, module+"/")
		if strings.Contains(name, "/internal/") {
			continue
		}
		p, err := now.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		source, err := Declarations(root+"/"+name, p)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		archive.Files = append(archive.Files, txtar.File{Name: name, Data: source})
	}
	if err := os.WriteFile(recording(t).file(releasedAPI), txtar.Format(archive), 0o644); err != nil {
		t.Fatal(err)
	}
}
