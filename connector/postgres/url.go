package postgres

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/confine"
)

// parseConfig parses a connection string. Where file access is confined, it first checks the files that the string
// names: pgx reads them, and would otherwise log in with the agent's own key, for example.
func parseConfig(text string) (*pgx.ConnConfig, error) {
	if confine.Active() {
		if err := checkFiles(text); err != nil {
			return nil, err
		}
	}
	return pgx.ParseConfig(text)
}

// fileParameters are the connection parameters that name files.
var fileParameters = []string{"sslkey", "sslcert", "sslrootcert", "passfile", "servicefile"}

func checkFiles(text string) error {
	if !strings.HasPrefix(text, "postgres://") && !strings.HasPrefix(text, "postgresql://") {
		for _, name := range fileParameters {
			if strings.Contains(text, name) {
				return fmt.Errorf("%w: on a cluster, %s requires a connection string of the form postgres://host/database?%[2]s=FILE", confine.ErrDenied, name)
			}
		}
		return nil
	}
	_, query, _ := strings.Cut(text, "?")
	for pair := range strings.SplitSeq(query, "&") {
		decoded, err := url.PathUnescape(pair)
		if err != nil {
			decoded = pair
		}
		for _, name := range fileParameters {
			if !strings.Contains(decoded, name) {
				continue
			}
			// URL parsers disagree about these characters, so the file that is checked might not be the one that is
			// read. A service file can name further files.
			path, ok := strings.CutPrefix(pair, name+"=")
			if !ok || name == "servicefile" || strings.ContainsAny(path, "%+#?;= \t\r\n") {
				return fmt.Errorf("%w: on a cluster, the URL cannot use servicefile, and must write other files as plain paths, as in sslrootcert=/data/ca.pem", confine.ErrDenied)
			}
			if path == "system" && name == "sslrootcert" {
				continue
			}
			if err := confine.Check(path); err != nil {
				return err
			}
		}
	}
	return nil
}
