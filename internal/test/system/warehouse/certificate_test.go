package warehouse

import (
	"crypto/tls"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// TestNewCertificate wants the PostgreSQL port to use a new CA as soon as the HTTP port does.
func TestNewCertificate(t *testing.T) {
	c := start(t, localcluster.Options{Secure: true})
	n := c.leader()
	c.connect(n, token.Data)
	ca, root, err := certs.NewAuthority("next", time.Now(), time.Hour)
	c.must(err)
	pair, err := ca.Issue(certs.Wanted{Role: certs.Server, Name: n.Name, Hosts: []string{n.Host}, TTL: time.Hour}, time.Now())
	c.must(err)
	files := c.Files(n.Name)
	for file, content := range map[string][]byte{files.CA: root.Cert, files.Cert: pair.Cert, files.Key: pair.Key} {
		c.must(os.WriteFile(file, content, 0o600))
	}
	id, err := certs.Load(files, certs.Options{})
	c.must(err)
	c.eventually(func() error {
		conn, err := tls.Dial("tcp", strings.TrimPrefix(n.HTTP, "https://"), id.ClientConfig(certs.Server))
		if err == nil {
			err = conn.Close()
		}
		return err
	})
	c.connect(n, token.Data)
}
