package lake

import (
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector"
)

// Path converts a location in a catalog or in a table's metadata to the form of package file. Other engines also write
// file:/x, s3a://x and abfss://x.
func Path(uri string) string {
	if rest, ok := strings.CutPrefix(uri, "file:"); ok {
		return filepath.Clean("/" + strings.TrimLeft(rest, "/"))
	}
	for _, other := range []string{"s3a://", "s3n://"} {
		if rest, ok := strings.CutPrefix(uri, other); ok {
			return "s3://" + strings.TrimRight(rest, "/")
		}
	}
	if path, query := AzureLocation(uri); query != nil {
		uri = path
	}
	if object.IsURL(uri) {
		return strings.TrimRight(uri, "/")
	}
	return filepath.Clean(uri)
}

// AzureLocation converts abfss://container@account.dfs.core.windows.net/path to an azblob URL and its parameters. The
// parameters are nil for other locations.
func AzureLocation(uri string) (path string, query url.Values) {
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

// S3 says how to reach the S3 buckets of a catalog's tables. The zero value selects the defaults of package s3.
type S3 struct{ Region, Endpoint string }

// S3Of parses the table options s3.region and s3.endpoint.
func S3Of(d *connector.Definition) S3 {
	return S3{Region: d.Option("s3.region", "client.region"), Endpoint: d.Option("s3.endpoint")}
}

// Query returns the URL parameters that follow the [Path] of a location: "?region=…", or "".
func (s S3) Query(uri string) string {
	_, query := AzureLocation(uri)
	if strings.HasPrefix(Path(uri), "s3://") {
		query = url.Values{}
		for name, value := range map[string]string{"region": s.Region, "endpoint": s.Endpoint} {
			if value != "" {
				query.Set(name, value)
			}
		}
	}
	if len(query) == 0 {
		return ""
	}
	return "?" + query.Encode()
}
