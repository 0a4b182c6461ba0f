// Command release makes the files of a release of Weir: archives, Debian packages, images of containers and their checksums.
// The same commit and version of Go make the same bytes.
package main

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// A platform is one that weir is built for.
type platform struct{ os, arch string }

// maker makes the files of one release.
type maker struct {
	root    string // the checkout
	out     string
	version string // with its v
	sums    []string
}

func main() {
	version := flag.String("version", "", "`VERSION` of the release, such as v0.1.0")
	platforms := flag.String("platforms", "linux/amd64 linux/arm64 darwin/amd64 darwin/arm64", "`OS/ARCH` of each platform, with spaces between them")
	root := flag.String("root", "../..", "`DIR` of the checkout")
	out := flag.String("out", "../../bin/release", "`DIR` for the files")
	flag.Parse()
	if err := release(*root, *out, *version, strings.Fields(*platforms)); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// versions are those that the go command takes as a release or what comes before one (go.dev/ref/mod, Versions).
var versions = regexp.MustCompile(`^v\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?$`)

func release(root, out, version string, platforms []string) error {
	if !versions.MatchString(version) {
		return fmt.Errorf("%q is not a valid version: make release VERSION=v0.1.0", version)
	}
	root, err := filepath.Abs(root)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	m := &maker{root: root, out: out, version: version}
	for _, p := range platforms {
		system, arch, ok := strings.Cut(p, "/")
		if !ok {
			return fmt.Errorf("%q is not a valid platform: write linux/amd64", p)
		}
		if err := m.platform(platform{system, arch}); err != nil {
			return fmt.Errorf("%s: %w", p, err)
		}
	}
	return os.WriteFile(filepath.Join(out, "SHA256SUMS"), []byte(strings.Join(m.sums, "")), 0o644)
}

// platform makes the archive of a platform, and for Linux the package and the image.
func (m *maker) platform(p platform) error {
	weir, err := m.build(p)
	if err != nil {
		return err
	}
	licences, err := m.licences(p)
	if err != nil {
		return err
	}
	licence, err := os.ReadFile(filepath.Join(m.root, "LICENSE"))
	if err != nil {
		return err
	}
	readme, err := os.ReadFile(filepath.Join(m.root, "README.md"))
	if err != nil {
		return err
	}
	dir := fmt.Sprintf("weir-%s-%s-%s", m.version, p.os, p.arch)
	archive, err := pack([]file{
		{name: dir + "/"},
		{name: dir + "/weir", data: weir, mode: 0o755},
		{name: dir + "/LICENSE", data: licence},
		{name: dir + "/LICENSES-OF-LIBRARIES", data: licences},
		{name: dir + "/README.md", data: readme},
	})
	if err != nil {
		return err
	}
	if err := m.write(dir+".tar.gz", archive); err != nil || p.os != "linux" {
		return err
	}
	pkg, err := m.debian(p, weir, licence, licences)
	if err != nil {
		return err
	}
	if err := m.write(fmt.Sprintf("weir_%s_%s.deb", m.debianVersion(), p.arch), pkg); err != nil {
		return err
	}
	img, err := m.image(p, weir, licence, licences)
	if err != nil {
		return err
	}
	return m.write(fmt.Sprintf("weir-%s-image-%s.tar", m.version, p.arch), img)
}

// write puts a file into the folder of the release, and its checksum on the list.
func (m *maker) write(name string, data []byte) error {
	m.sums = append(m.sums, fmt.Sprintf("%x  %s\n", sha256.Sum256(data), name))
	fmt.Printf("%s (%.1f MB)\n", name, float64(len(data))/1e6)
	return os.WriteFile(filepath.Join(m.out, name), data, 0o644)
}

// build compiles weir with its version in it.
func (m *maker) build(p platform) ([]byte, error) {
	dir, err := os.MkdirTemp("", "weir-release-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "weir")
	// -s and -w leave out what only debuggers read: stack traces are whole without it.
	if _, err := m.golang(p, "build", "-trimpath", "-buildvcs=auto", "-ldflags", "-s -w -X main.release="+m.version, "-o", path, "./cmd/weir"); err != nil {
		return nil, err
	}
	return os.ReadFile(path)
}

// golang runs the go command in the checkout, for a platform.
func (m *maker) golang(p platform, args ...string) ([]byte, error) {
	cmd := exec.Command("go", args...)
	cmd.Dir = m.root
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+p.os, "GOARCH="+p.arch)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, os.Stderr
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("go %s: %w", args[0], err)
	}
	return out.Bytes(), nil
}
