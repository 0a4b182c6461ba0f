package iceberg

import (
	"cmp"
	"errors"
	"net/http"
	"os"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/checkpoint/store/s3"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/restclient"
)

// RESTOption is an option of [REST].
type RESTOption func(*rest)

// Token sets the bearer token that is sent to the catalog in the Authorization header of each request.
func Token(token string) RESTOption { return func(r *rest) { r.client.Token = token } }

// Login authenticates with the OAuth 2.0 client credentials flow (RFC 6749, section 4.4), and renews each token before
// it expires. server is the URL of the token endpoint; "" means the catalog's own endpoint, /v1/oauth/tokens. The
// scopes depend on the catalog: Polaris requires PRINCIPAL_ROLE:ALL. id is "" if the server takes only a secret.
func Login(server, id, secret string, scopes ...string) RESTOption {
	return func(r *rest) {
		r.client.Login = restclient.NewLogin(cmp.Or(server, r.tokenEndpoint()), id, secret, scopes)
	}
}

// LoginParameter adds a parameter, such as "audience" or "resource", to the requests of [Login].
func LoginParameter(name, value string) RESTOption {
	return func(r *rest) { r.client.LoginParameters.Set(name, value) }
}

func (r *rest) tokenEndpoint() string { return r.client.URL + "/v1/oauth/tokens" }

// Warehouse selects the warehouse, for a catalog that has several. For AWS Glue it is the id of the account or of the
// catalog, and for Amazon S3 Tables the ARN of the table bucket.
func Warehouse(name string) RESTOption { return func(r *rest) { r.warehouse = name } }

// Header adds a header to each request to the catalog. An empty value removes a header that is sent by default.
func Header(name, value string) RESTOption {
	return func(r *rest) { r.client.Header.Set(name, value) }
}

// SigV4 signs the requests to the catalog with AWS Signature Version 4, as AWS Glue and Amazon S3 Tables require. The
// credentials are those of S3 buckets, unless [AWSCredentials] sets others.
//
// service is the signing name: "glue", "s3tables", or "execute-api" for an API gateway. An empty service or region is
// taken from the URL of Glue or S3 Tables; for other URLs the defaults are "execute-api" and AWS_REGION.
func SigV4(service, region string) RESTOption {
	return func(r *rest) { r.signing = &signing{service: service, region: region} }
}

// AWSCredentials sets the credentials for [SigV4], and for the S3 buckets of tables for which the catalog vends none.
// sessionToken is empty for the keys of an IAM user.
func AWSCredentials(accessKeyID, secretAccessKey, sessionToken string) RESTOption {
	return func(r *rest) { r.keys = &object.Grant{Key: accessKeyID, Secret: secretAccessKey, Token: sessionToken} }
}

// S3Region sets the region of the tables' buckets, unless the catalog overrides it. The default is the region of
// [SigV4], or else AWS_REGION.
func S3Region(region string) RESTOption { return func(r *rest) { r.s3.Region = region } }

// S3Endpoint sets the URL of the S3-compatible server of the tables' buckets, unless the catalog overrides it.
func S3Endpoint(url string) RESTOption { return func(r *rest) { r.s3.Endpoint = url } }

// REST looks up the table in an Iceberg REST catalog. The table name includes its namespace: "sales.orders". If the
// catalog vends credentials for S3, Azure or Google Cloud Storage, they are used, and renewed before they expire.
func REST(url string, opts ...RESTOption) CatalogOption {
	r := newREST(url)
	for _, o := range opts {
		o(r)
	}
	r.err = r.finish()
	return CatalogOption{r}
}

// signing is the scope of signatures.
type signing struct{ service, region string }

func newREST(url string) *rest {
	r := &rest{client: restclient.New(url)}
	r.client.Defaults = http.Header{"X-Iceberg-Access-Delegation": {"vended-credentials"}}
	return r
}

var errNoRegion = errors.New("iceberg: SigV4 requires a region; pass it to iceberg.SigV4, or set AWS_REGION")

// finish validates the options, and applies the defaults of signatures.
func (r *rest) finish() error {
	if r.keys != nil && (r.keys.Key == "" || r.keys.Secret == "") {
		return errors.New("iceberg: AWSCredentials requires both an access key id and a secret access key")
	}
	s := r.signing
	if s == nil {
		return nil
	}
	service, region := confine.AWSCatalog(r.client.URL)
	s.service = cmp.Or(s.service, service, "execute-api")
	if s.region = cmp.Or(s.region, region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")); s.region == "" {
		return errNoRegion
	}
	r.client.Signer = s3.NewSigner(s.service, s.region, r.keys)
	return nil
}

// restOf returns the catalog of a definition. Its options have the names that Iceberg's own clients use.
func restOf(url string, d *connector.Definition) (*rest, error) {
	r := newREST(url)
	r.warehouse = d.Option("warehouse")
	r.s3 = lake.S3Of(d)
	if err := r.client.Configure(d, r.tokenEndpoint(), ""); err != nil {
		return nil, err
	}
	const enabled, keyID, secretKey = "rest.sigv4-enabled", "rest.access-key-id", "rest.secret-access-key"
	options := d.Reader()
	signed := options.Bool(enabled, false)
	signed = options.OneOf("rest.auth.type", "sigv4", "oauth2", "none") == "sigv4" || signed
	scope := signing{service: d.Option("rest.signing-name"), region: d.Option("rest.signing-region")}
	keys := object.Grant{Key: d.Option(keyID), Secret: d.Option(secretKey), Token: d.Option("rest.session-token")}
	if signed {
		r.signing = &scope
	} else if scope != (signing{}) || keys != (object.Grant{}) {
		options.Fail(enabled, "must be 'true' for the options of signatures to take effect")
	}
	if keys != (object.Grant{}) {
		options.Need(keyID)
		options.Need(secretKey)
		r.keys = &keys
	}
	if err := options.Err(); err != nil {
		return nil, err
	}
	err := r.finish()
	if errors.Is(err, errNoRegion) {
		_, err = d.Need("rest.signing-region")
	}
	return r, err
}
