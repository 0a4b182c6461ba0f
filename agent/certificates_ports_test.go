package agent

import (
	"cmp"
	"crypto/tls"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/cluster/certs"
)

// As soon as the agent has loaded the certificate of another CA, the next connection to each port must get it.
func TestAllPortsTakeUpANewCertificate(t *testing.T) {
	t.Parallel()
	t.Run("local", func(t *testing.T) { testNewCertificate(t, config.StorageLocal) })
	t.Run("replicated", func(t *testing.T) { testNewCertificate(t, config.StorageReplicated) })
}

func testNewCertificate(t *testing.T, storage string) {
	t.Parallel()
	files := trusted(t, t.TempDir(), certs.Server)
	a, _ := startAgent(t, "alone", func(c *config.Config) {
		c.Server = config.Server{Enabled: true, BootstrapExpect: 1}
		c.TLS = config.TLS(files)
		c.Listen.Beam = ""
		c.Listen.Kafka = "127.0.0.1:0"
		c.Streams.Storage = storage
	})
	connect := func(trusting certs.Files, address string) error {
		id, err := certs.Load(trusting, certs.Options{})
		if err != nil {
			return err
		}
		conn, err := tls.Dial("tcp", address, id.ClientConfig(certs.Server))
		if err == nil {
			_ = conn.Close() // The port may have refused this client's role.
		}
		return err
	}
	connectToAll := func() {
		t.Helper()
		for port, address := range map[string]string{
			"RPC": a.node.RPC, "Raft": a.raft.Addr(), "HTTP and schema registry": a.http.Addr().String(),
			"shuffle outputs": a.outputs.addr,
			// A single server with replicated storage serves no Kafka clients.
			"replicas or Kafka": cmp.Or(a.streams.meta.Replica, a.streams.kafka.Advertise),
		} {
			if err := connect(files, address); err != nil {
				t.Errorf("%s: %v", port, err)
			}
		}
	}
	connectToAll()
	next := trusted(t, t.TempDir(), certs.Server)
	if connect(next, a.raft.Addr()) == nil {
		t.Fatal("a client of the new CA accepts the old certificate")
	}
	if err := errors.Join(os.Rename(next.CA, files.CA), os.Rename(next.Cert, files.Cert), os.Rename(next.Key, files.Key)); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(20 * time.Second); connect(files, a.raft.Addr()) != nil && time.Now().Before(deadline); {
		<-time.After(100 * time.Millisecond)
	}
	connectToAll()
}
