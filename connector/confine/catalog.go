package confine

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/base/lazyregexp"
)

// awsCatalog matches the hosts of the Iceberg REST endpoints of AWS Glue and Amazon S3 Tables. It must not match other
// hosts of AWS, whose customers can receive the requests to a bucket or an API gateway.
var awsCatalog = lazyregexp.New(`^(glue|s3tables)(?:-fips)?\.([a-z]{2}(?:-gov)?-[a-z]+-\d+)\.amazonaws\.com(?:\.cn)?$`)

// AWSCatalog returns the signing name and the region of a catalog that AWS itself operates, or "" for other URLs.
func AWSCatalog(catalog string) (service, region string) {
	if u, err := url.Parse(catalog); err == nil && u.Scheme == "https" {
		if m := awsCatalog.FindStringSubmatch(u.Host); m != nil {
			return m[1], m[2]
		}
	}
	return "", ""
}

// CheckSigning returns an error if this process may not sign requests to a catalog with its own AWS credentials. A
// signed request acts in the process's name, and discloses its session token. The policy must therefore list the
// catalog's URL; [Anywhere] covers only the catalogs of [AWSCatalog].
func CheckSigning(catalog string) error {
	p := current.Load()
	if p == nil {
		return nil
	}
	service, _ := AWSCatalog(catalog)
	if slices.ContainsFunc(p.Allow, func(allowed string) bool {
		return strings.TrimRight(allowed, "/") == strings.TrimRight(catalog, "/") || allowed == Anywhere && service != ""
	}) {
		return nil
	}
	if u, err := url.Parse(catalog); err == nil {
		catalog = u.Redacted()
	}
	return fmt.Errorf("%w to the agent's AWS credentials for the catalog %q: add its URL to sql.locations in the agent's "+
		"configuration, or set the options 'rest.access-key-id' and 'rest.secret-access-key'", ErrDenied, catalog)
}

// CheckAny returns an error if this process may not access a local path or the URL of a bucket.
func CheckAny(location string) error {
	if p := current.Load(); p != nil {
		return p.CheckAny(location)
	}
	return nil
}
