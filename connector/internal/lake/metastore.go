package lake

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/internal/format/metastore"
)

// Metastore is a Hive Metastore with the settings that apply to all of its tables.
type Metastore struct {
	metastore.Config
	S3
	// Database is that of unqualified names.
	Database string
	// Warehouse is the directory for new tables in a database that has no location.
	Warehouse string
}

// MetastoreOf parses the options of a table in a Hive Metastore. Their names are those of Flink and of hive-site.xml.
func MetastoreOf(d *connector.Definition) (m Metastore, err error) {
	const framed, directory = "hive.metastore.thrift.framed.transport.enabled", "hive-conf-dir"
	site, err := readHiveSite(d.Option(directory))
	if err != nil {
		return m, &connector.OptionError{Option: directory, Reason: fmt.Sprintf("must be a directory with a hive-site.xml: %v", err)}
	}
	for _, setting := range []string{"sasl.enabled", "use.SSL"} {
		option := "hive.metastore." + setting
		if on, _ := connector.ParseBool(cmp.Or(d.Option(option), site[setting])); on {
			return m, &connector.OptionError{Option: option, Reason: "is true, but Kerberos, SASL and TLS are not supported; " +
				"connect to a server of the metastore that does not require them"}
		}
	}
	d.Ignore("hive-version", "has no effect, because the methods of the server are detected; remove it")
	m = Metastore{S3: S3Of(d), Database: cmp.Or(d.Option("default-database"), "default"), Warehouse: d.Option("warehouse")}
	if m.URIs = cmp.Or(d.Option("uri", "catalog"), site["uris"], site["thrift.uris"]); m.URIs == "" {
		return m, &connector.OptionError{Option: "uri", Reason: "is missing: add uri = 'thrift://host:9083'"}
	} else if err := m.Validate(); err != nil {
		return m, &connector.OptionError{Option: "uri", Reason: err.Error()}
	}
	r := d.Reader()
	m.Framed = r.Bool(framed, strings.EqualFold(site["thrift.framed.transport.enabled"], "true"))
	m.Timeout = r.Duration("hive.metastore.client.socket.timeout")
	return m, r.Err()
}

// maxHiveSite bounds the file hive-site.xml.
const maxHiveSite = 4 << 20

// readHiveSite returns the settings of the metastore, without their prefix. dir may be empty.
func readHiveSite(dir string) (map[string]string, error) {
	if dir == "" {
		return nil, nil
	}
	f, err := confine.Open(filepath.Join(dir, "hive-site.xml"))
	if err != nil {
		return nil, err
	}
	defer f.Close() // It was only read.
	var site struct {
		Properties []struct {
			Name  string `xml:"name"`
			Value string `xml:"value"`
		} `xml:"property"`
	}
	if xml.NewDecoder(io.LimitReader(f, maxHiveSite)).Decode(&site) != nil { // The error may quote a password.
		return nil, errors.New("the file is not valid XML in UTF-8")
	}
	settings := map[string]string{}
	for _, p := range site.Properties {
		if name, ok := strings.CutPrefix(strings.TrimPrefix(strings.TrimSpace(p.Name), "hive."), "metastore."); ok {
			settings[name] = strings.TrimSpace(p.Value)
		}
	}
	return settings, nil
}

// Locate converts a location that a metastore has returned to a [Path] and its URL parameters. The location must not
// have parameters of its own, which could send this process's credentials to another endpoint.
func (m *Metastore) Locate(location string) (path, query string, _ error) {
	switch path = Path(location); {
	case object.IsURL(path) && strings.Contains(path, "?"):
		before, _, _ := strings.Cut(location, "?")
		return "", "", fmt.Errorf("%w: the location %s has URL parameters; remove them, and set 's3.endpoint' or 's3.region'", errors.ErrUnsupported, before)
	case !object.IsURL(path) && !filepath.IsAbs(path):
		return "", "", fmt.Errorf("%w: the location %q is neither an absolute path nor a URL", errors.ErrUnsupported, location)
	case object.IsURL(path):
		if err := object.Check(path); err != nil {
			return "", "", fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
		}
	}
	return path, m.Query(location), nil
}
