package run

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/weirflow/weir/graph"
)

// checkPlaces refuses files at relative paths on a cluster. An executor works in a folder of its own,
// which is removed at its end: results would be thrown away, and input is not there.
func checkPlaces(g *graph.Graph) error {
	var errs []error
	for _, o := range g.Operators {
		for _, a := range o.Attrs {
			if a.Key != "path" && a.Key != "first path" || filepath.IsAbs(a.Value) || o.Kind != graph.KindSource && o.Kind != graph.KindSink {
				continue
			}
			does := "reads from"
			if o.Kind == graph.KindSink {
				does = "writes to"
			}
			errs = append(errs, fmt.Errorf("%s %q %s %q: on a cluster a relative path refers to the executor's working directory, which is removed when it exits; "+
				"use an absolute path that exists on all agents, such as \"$PWD/%s\"", o.Kind, o.Name, does, a.Value, filepath.ToSlash(filepath.Clean(a.Value))))
		}
	}
	return errors.Join(errs...)
}
