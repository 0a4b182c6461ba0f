package warehouse

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/api/moves"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/move"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// moveSays runs weir storage move, and expects a part of its output or error.
func (c *cluster) moveSays(want string, args ...string) {
	c.t.Helper()
	out, err := c.CLI(c.ctx, append([]string{"storage", "move"}, args...)...).CombinedOutput()
	if !strings.Contains(string(out), want) {
		c.t.Fatalf("%q: got %s (%v), want %q", args, out, err, want)
	}
}

// The leader is killed during the move, and the configuration keeps naming the old directory, which is then deleted.
func TestMoveDatabases(t *testing.T) {
	old := filepath.Join(t.TempDir(), "shared")
	c := start(t, localcluster.Options{Servers: 3, Streams: map[string]any{"storage": "replicated", "min_free": "16MiB"},
		Configure: func(_ int, c map[string]any) { c["database"].(map[string]any)["storage"] = old }})
	leader := c.leader()
	w := c.write(c.Servers()[(leader.Index()+1)%3])
	w.awaitMore()
	c.moveSays("would move the databases", "--databases", "--dry-run", "weir://")
	c.moveSays("cannot be stored at", "--databases", "weir://elsewhere")
	_, err := c.Client(token.Admin).MoveStorage(c.ctx, moves.Request{To: "weir://"}, false)
	c.must(err)
	c.must(leader.Kill())
	c.eventually(func() error {
		_, err := c.Run(c.ctx, "storage", "move", "--databases", "weir://")
		return err
	})
	w.awaitMore()
	c.moveSays("has been moved from "+old, "--databases", "--from", old, t.TempDir())

	c.must(os.RemoveAll(old))
	c.must(leader.Start(c.ctx))
	c.eventually(func() error {
		_, err := c.Run(c.ctx, "node", "lead", leader.Name)
		return err
	})
	w.awaitMore()
	w.check()
	if _, err := os.Stat(filepath.Join(old, "databases")); err == nil {
		t.Error("a server has created databases at the old location")
	}
}

func TestMoveJob(t *testing.T) {
	c := start(t, localcluster.Options{Streams: map[string]any{"min_free": "16MiB"},
		Configure: func(_ int, c map[string]any) { c["sql"] = map[string]any{"locations": []string{"*"}} }})
	dir := t.TempDir()
	old := filepath.Join(dir, "state")
	c.must(os.Mkdir(filepath.Join(dir, "in"), 0o755))
	var want []string
	feed := func() {
		want = append(want, fmt.Sprintf(`{"n":%d}`, len(want)))
		c.must(os.WriteFile(filepath.Join(dir, "next"), []byte(strings.Join(want, "\n")+"\n"), 0o644))
		c.must(os.Rename(filepath.Join(dir, "next"), filepath.Join(dir, "in", fmt.Sprint(len(want), ".jsonl"))))
	}
	check := func() {
		t.Helper()
		feed()
		c.eventually(func() error {
			files, _ := filepath.Glob(filepath.Join(dir, "out", "[^._]*"))
			var got []string
			for _, file := range files {
				data, err := os.ReadFile(file)
				c.must(err)
				got = append(got, strings.Fields(string(data))...)
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				return fmt.Errorf("the output is %v, want %v", got, want)
			}
			return nil
		})
	}
	submit := []string{"sql", "--submit", "--job", "first", "--parallelism", "1", "--checkpoint-interval", "200ms", "--state", old, "-e", fmt.Sprintf(`
		CREATE TABLE source (n bigint) WITH (connector = 'file', path = '%s/in', format = 'json', 'source.monitor-interval' = '100 ms');
		CREATE TABLE target (n bigint) WITH (connector = 'file', path = '%[1]s/out', format = 'json');
		INSERT INTO target SELECT DISTINCT n FROM source`, dir)}
	feed()
	_, err := c.Run(c.ctx, submit...)
	c.must(err)
	check()
	c.moveSays(`job "first" are at weir://`, "--job", "first", "--delete-source", "weir://")
	check()
	if _, err := c.Run(c.ctx, submit...); err == nil || !strings.Contains(err.Error(), "has been moved") {
		t.Errorf("submitting the job with the old location: %v", err)
	}
	c.moveSays("too late to cancel", "--job", "first", "--cancel", "weir://")
	c.moveSays("are at "+old, "--job", "first", old)
	check()

	// A move that has fenced the job cannot continue, because a directory is in the place of one of its files.
	st, err := store.Open(c.ctx, old)
	c.must(err)
	defer st.Close()
	blocked := filepath.Join(dir, "blocked")
	c.must(os.MkdirAll(filepath.Join(blocked, "jobs", "first", "identity"), 0o755))
	_, err = c.Client(token.Admin).MoveStorage(c.ctx, moves.Request{Job: "first", To: blocked}, false)
	c.must(err)
	c.eventually(func() error {
		if mark, err := move.Job("first").Mark(c.ctx, st); mark == nil {
			return errors.Join(errors.New("the job has not been fenced"), err)
		}
		return nil
	})
	c.moveSays("are being moved to "+blocked, "--databases", "weir://")
	c.moveSays("remain at "+old, "--job", "first", "--cancel", blocked)
	check()
}

// A single server keeps the new location through a restart, although its data directory still has the old copy.
func TestMoveFromDataDirectory(t *testing.T) {
	c := start(t, localcluster.Options{Secure: true, Configure: func(_ int, c map[string]any) { delete(c, "database") }})
	n := c.leader()
	w := c.write(n)
	w.awaitMore()
	c.moveSays("requires stream storage", "--databases", "weir://")
	dir := filepath.Join(t.TempDir(), "moved")
	c.moveSays("the databases are at "+dir, "--databases", dir)
	w.awaitMore()
	c.must(n.Stop(c.ctx))
	c.must(os.Rename(dir, dir+".unmounted"))
	c.must(n.Start(c.ctx))
	c.eventually(func() error {
		if !strings.Contains(n.Tail(20), "finds none at "+dir) {
			return errors.New("the server does not refuse an empty directory")
		}
		return nil
	})
	c.must(errors.Join(os.RemoveAll(dir), os.Rename(dir+".unmounted", dir)))
	w.awaitMore()
	w.check()
}
