//go:build integration

package streams

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/web/token"
)

// TestJavaShareGroups has one broker, because an unplanned election on a busy machine would change the delivery counts.
func TestJavaShareGroups(t *testing.T) {
	t.Parallel()
	a := start(t, false)
	a.scenario(a.jvm(nil, "testdata/Groups.java", a.bootstrap(), "share"))
}

func TestJavaConsumerGroups(t *testing.T) {
	t.Parallel()
	a := startReplicated(t)
	a.scenario(a.jvm(nil, "testdata/Groups.java", a.bootstrap(), "consumer"))
}

func TestPythonTransactions(t *testing.T) {
	t.Parallel()
	a := startReplicated(t)
	a.scenario(a.python("testdata/transactions.py", a.bootstrap()))
}

func TestPythonSerializers(t *testing.T) {
	t.Parallel()
	a := startReplicated(t)
	var urls []string
	for _, n := range a.Servers() {
		urls = append(urls, n.HTTP+streams.SchemaRegistryPath)
	}
	a.scenario(a.python("testdata/serializers.py", a.bootstrap(), strings.Join(urls, ",")))
}

// Confluent's clients send a token as the password of basic authentication.
func TestPythonRegistryLogin(t *testing.T) {
	t.Parallel()
	a := start(t, true)
	pki := a.Files("user")
	a.scenario(a.python("testdata/registry_login.py", a.Servers()[0].HTTP+streams.SchemaRegistryPath, pki.CA, pki.Cert, pki.Key,
		a.TokenFile(token.Submit), a.TokenFile(token.Read)))
}
