//go:build unix

package manual

import "testing"

// install needs a published module. make release-check runs it.
const install = "go install github.com/weirflow/weir/cmd/weir@latest"

// compiles skips a test that compiles the engine into a program.
func compiles(t *testing.T) {
	if testing.Short() {
		t.Skip("it compiles programs; make system runs it")
	}
}

// newProject has the edits with which the checkout stands in for the published module.
func newProject(t *testing.T) []string {
	return []string{install, "", "weir new visits", "weir new visits --checkout '" + checkout(t) + "'"}
}

func TestReadmeInstallation(t *testing.T) {
	compiles(t)
	walk{page: "README.md", sections: []string{"Installation"}, prints: []string{"12:00 / 2"},
		edits: append(newProject(t), "make demo", "", "make test", "")}.run(t)
}

func TestReadmePipeline(t *testing.T) {
	compiles(t)
	// With --watch, the job does not end. It reads the same files once.
	walk{page: "README.md", sections: []string{"A pipeline in 30 lines"}, checkout: true,
		// The default input is a relative path, which weir dev accepts too.
		then:  "weir dev; weir submit ./examples/quickstart --wait",
		edits: []string{"--input ./clicks --watch", "--input examples/quickstart/testdata"}}.run(t)
}

func TestReadmeSQL(t *testing.T) {
	walk{page: "README.md", sections: []string{"SQL"}, checkout: true, prints: []string{"page count"}}.run(t)
}

func TestInstallation(t *testing.T) {
	compiles(t)
	walk{page: "docs/guide/install.md", sections: []string{"With Go"}, edits: newProject(t), prints: []string{"12:00 / 2"}}.run(t)
}

func TestGoProject(t *testing.T) {
	compiles(t)
	// weir new requires the same version, so that Go's cache has the compiled packages.
	const local = "go mod edit -require github.com/weirflow/weir@v0.0.0 -replace github.com/weirflow/weir="
	walk{page: "docs/guide/module.md", prints: []string{"ok example.org/rides"},
		sections: []string{"Getting started: your first pipeline in Go", "Input", "The pipeline", "Running the pipeline", "Testing the pipeline"},
		edits:    append(newProject(t), "mkdir testdata", "mkdir testdata; "+local+"'"+checkout(t)+"'")}.run(t)
}

func TestModes(t *testing.T) {
	compiles(t)
	walk{page: "docs/guide/modes.md", sections: []string{"Streaming and batch execution modes"}, checkout: true}.run(t)
}

func TestSchemaRegistry(t *testing.T) {
	walk{page: "docs/guide/schema-registry.md", sections: []string{"A stream with a schema is a table"}}.run(t)
}

func TestCertificatesAndTokens(t *testing.T) {
	walk{page: "docs/guide/cluster-security.md", sections: []string{"Certificates and mTLS", "Tokens and permissions"}}.run(t)
}

// TestKubernetes creates the files of the secrets. Docker and kubectl do not run.
func TestKubernetes(t *testing.T) {
	walk{page: "docs/guide/cluster.md", sections: []string{"Kubernetes"}, edits: []string{"docker ", ": ", "kubectl ", ": "}}.run(t)
}
