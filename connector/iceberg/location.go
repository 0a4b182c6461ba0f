package iceberg

import (
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirflow/weir/checkpoint/store/object"
)

// plain converts a location in a table's metadata to the form of package file. Other engines also write file:/x,
// s3a://x and abfss://x.
func plain(uri string) string {
	if rest, ok := strings.CutPrefix(uri, "file:"); ok {
		return filepath.Clean("/" + strings.TrimLeft(rest, "/"))
	}
	for _, other := range []string{"s3a://", "s3n://"} {
		if rest, ok := strings.CutPrefix(uri, other); ok {
			return "s3://" + strings.TrimRight(rest, "/")
		}
	}
	if path, query := azureLocation(uri); query != nil {
		uri = path
	}
	if object.IsURL(uri) {
		return strings.TrimRight(uri, "/")
	}
	return filepath.Clean(uri)
}

// azureLocation converts abfss://container@account.dfs.core.windows.net/path to an azblob URL and its parameters. The
// parameters are nil for other locations.
func azureLocation(uri string) (path string, query url.Values) {
	scheme, rest, _ := strings.Cut(uri, "://")
	if !slices.Contains([]string{"abfs", "abfss", "wasb", "wasbs"}, scheme) {
		return "", nil
	}
	authority, name, _ := strings.Cut(rest, "/")
	container, host, _ := strings.Cut(authority, "@")
	query = url.Values{}
	if account, domain, _ := strings.Cut(host, "."); account != "" {
		query.Set("storage_account", account)
		if _, cloud, _ := strings.Cut(domain, "."); cloud != "" && cloud != "core.windows.net" {
			query.Set("domain", "blob."+cloud)
		}
	}
	return "azblob://" + container + "/" + name, query
}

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
