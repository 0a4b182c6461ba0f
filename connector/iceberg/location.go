package iceberg

import (
	"path/filepath"
	"strings"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector/internal/lake"
)

// plain converts a location in a table's metadata to the form of package file.
func plain(uri string) string { return lake.Path(uri) }

// storeOf returns the bucket that contains a path, or "/" for the local disk.
func storeOf(path string) string {
	scheme, rest, ok := strings.Cut(path, "://")
	if !ok {
		return "/"
	}
	bucket, _, _ := strings.Cut(rest, "/")
	return scheme + "://" + bucket
}

// uri converts a path to the form of a table's metadata, which has a scheme.
func uri(path string) string {
	if object.IsURL(path) {
		return path
	}
	return "file://" + filepath.ToSlash(path)
}

// uri spells the scheme and bucket of a path as the table's location does, because that is what its other engines can
// open.
func (t *lakeTable) uri(path string) string {
	if bucket := storeOf(path); bucket != "/" && bucket == storeOf(plain(t.Location)) {
		return storeOf(t.Location) + path[len(bucket):]
	}
	return uri(path)
}

// path returns the path of a file that the metadata names. The files of a table that was moved or copied moved with it.
func (t *lakeTable) path(name string) string {
	path, was := plain(name), plain(t.Location)
	if rest, ok := strings.CutPrefix(path, was+"/"); ok && was != t.root {
		return t.root + "/" + rest
	}
	return path
}
