//go:build linux

package executor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirflow/weir/api"
)

// shell is a job for a Manager whose program is sh. Its variable PASSWORD holds the secret db.
func shell(id, submitter, script string) api.Assignment {
	a := assignment(id, "")
	a.Job.Args, a.Job.By, a.Job.Secrets = []string{"-c", script}, submitter, map[string]string{"PASSWORD": "db"}
	return a
}

func plant(t *testing.T, dir string, files map[string]string) string {
	t.Helper()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestSecretIsMasked(t *testing.T) {
	r := newRig(t, Options{Program: "/bin/sh", Secrets: plant(t, t.TempDir(), map[string]string{"db": "planted-value\n"})})
	r.apply(shell("a1", "ada", `test "$PASSWORD" = planted-value || exit 9
echo "out $PASSWORD"
echo '{"job":{"status":"failed","reason":"reason '$PASSWORD'","notes":"note '$PASSWORD'"}}' >&3
echo "garbage $PASSWORD" >&3
echo "err $PASSWORD" >&2
exit 3`))
	s := r.state("a1", api.AllocFailed)
	all := fmt.Sprintf("%s\n%v\n%+v\n%s", s.Exit, s.Lines, s.Job, r.logOf("a1"))
	for _, want := range []string{"exit code 3: err ***", "O out ***", "reason ***", "note ***", "garbage ***"} {
		if !strings.Contains(all, want) || strings.Contains(all, "planted") {
			t.Fatalf("want %q and no secret in:\n%s", want, all)
		}
	}
}

func TestSecretIsLimitedToTokens(t *testing.T) {
	r := newRig(t, Options{Program: "/bin/sh", Secrets: plant(t, t.TempDir(), map[string]string{"db": "planted-value", "db.tokens": "ada\nbuild\n"})})
	r.apply(shell("a1", "build", "exit 0"), shell("a2", "bob", "exit 0"), shell("a3", "", "exit 0"))
	r.state("a1", api.AllocEnded)
	for _, id := range []api.AllocID{"a2", "a3"} {
		if s := r.state(id, api.AllocFailed); !strings.Contains(s.Exit, `may not use the secret "db"`) {
			t.Errorf("%s: %s", id, s.Exit)
		}
	}
}

func TestLookupUser(t *testing.T) {
	if u, err := LookupUser("2000:3000"); err != nil || u.UID != 2000 || u.GID != 3000 {
		t.Errorf("%+v, %v", u, err)
	}
	for _, name := range []string{"root", "0:3000", "2000:0", "2000:", "4294967295:3000", "no-such-user-here"} {
		if u, err := LookupUser(name); err == nil {
			t.Errorf("%s is accepted as %+v", name, u)
		}
	}
}

func TestOtherUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can start a process as another user")
	}
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(dir, 0o755), os.Chmod(filepath.Dir(dir), 0o755)); err != nil {
		t.Fatal(err)
	}
	plant(t, dir, map[string]string{"db": "planted-value", "key.pem": "planted-key"})
	u := &User{UID: 54321, GID: 54322}
	for path, want := range map[string]bool{dir: true, filepath.Join(dir, "key.pem"): false} {
		if got, err := u.CanAccess(path); got != want || err != nil {
			t.Errorf("access to %s: %v, %v", path, got, err)
		}
	}
	r := newRig(t, Options{Program: "/bin/sh", Dir: filepath.Join(dir, "executors"), Secrets: dir, User: u, KeepFiles: 1, FilesBudget: 1 << 20})
	r.apply(shell("a1", "ada", `echo "ids $(id -u) $(id -G)"
touch own "$TMPDIR/temporary" ../../../files/job/a1/kept && ls ../../../files/job >/dev/null && echo writes
cat `+dir+`/key.pem || echo no key
ls ../../../logs || echo no logs
touch ../beside || echo not beside`))
	r.state("a1", api.AllocEnded)
	log := r.logOf("a1")
	for _, want := range []string{"O ids 54321 54322\n", "O writes\n", "O no key\n", "O no logs\n", "O not beside\n"} {
		if !strings.Contains(log, want) {
			t.Errorf("want %q in:\n%s", want, log)
		}
	}
}

func TestTokenListIsNoSecret(t *testing.T) {
	dir := plant(t, t.TempDir(), map[string]string{"db": "planted-value", "db.tokens": "ada\n", "api.tokens": "planted-tokens"})
	if value, err := ReadSecret(dir, "db.tokens", "bob"); err == nil {
		t.Errorf("the list was provided as a secret: %q", value)
	}
	if value, err := ReadSecret(dir, "api.tokens", "bob"); err != nil || value != "planted-tokens" {
		t.Errorf("a secret that only has the suffix is %q, %v", value, err)
	}
}
