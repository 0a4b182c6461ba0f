// Package compiled has the types of packages as the compiler exports them: for tests that compare what there is with
// what was promised, or with what a page shows.
package compiled

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"

	"github.com/weirflow/weir/internal/test/program"
)

// Packages imports the packages that were asked for, and what they import.
type Packages struct {
	types.Importer
	// Asked are the import paths of those that were asked for, in their order.
	Asked []string
}

// List asks the go command for packages: patterns as it takes them in dir, compiled if they are not yet.
func List(fset *token.FileSet, dir string, patterns ...string) (*Packages, error) {
	cmd := program.Go(context.Background(), append([]string{"list", "-export", "-deps", "-json=ImportPath,Export,DepOnly"}, patterns...)...)
	cmd.Dir = dir
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, &stderr)
	}
	all, files := &Packages{}, map[string]string{}
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p struct {
			ImportPath, Export string
			DepOnly            bool
		}
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		files[p.ImportPath] = p.Export
		if !p.DepOnly {
			all.Asked = append(all.Asked, p.ImportPath)
		}
	}
	all.Importer = importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) {
		if files[path] == "" {
			return nil, fmt.Errorf("none of the packages imports %s", path)
		}
		return os.Open(files[path])
	})
	return all, nil
}
