//go:build integration

package streams

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/weirflow/weir/internal/test/localcluster"
)

// TestReadme runs the commands of the README's example.
func TestReadme(t *testing.T) {
	a := start(t, false)
	readme, err := os.ReadFile("../../../../README.md")
	a.must(err)
	script := regexp.MustCompile("(?s)```\n(kcat .*?)```").FindStringSubmatch(string(readme))[1]
	script = strings.NewReplacer("127.0.0.1:9092", a.kafka, "weir sql", a.weir+" sql", "$PWD", t.TempDir()).Replace(script)
	t.Setenv("WEIR_CONFIG", a.Contexts())
	out := a.run("", "bash", "-ec", "cd ../../../..\n"+script)
	if strings.Count(out, `{"page":"/`) != 3 || !regexp.MustCompile(`/\w*\W+\d+\W*\n`).MatchString(out[strings.LastIndex(out, "}"):]) {
		t.Errorf("the example printed:\n%s", out)
	}
}

// Kafka's Java client and librdkafka bootstrap from a follower, and keep producing while the leader of both
// the cluster and the partition is killed.
func TestClientsFailOver(t *testing.T) {
	a := startCluster(t, localcluster.Options{Servers: 3, Streams: map[string]any{"storage": "replicated"}})
	a.cli("stream", "create", "t", "--partitions", "1", "--config", "min.insync.replicas=2", "--if-not-exists")
	a.kafka = a.Servers()[(a.awaitReplicas().Index()+1)%3].Kafka
	producers := []*exec.Cmd{
		exec.CommandContext(a.ctx, "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", a.installed("lib/*"), "org.apache.kafka.tools.ConsoleProducer",
			"--bootstrap-server", a.kafka, "--topic", "t", "--sync", "--command-property", "retries=100000"),
		exec.CommandContext(a.ctx, a.installed("venv/bin/python"), "testdata/produce_lines.py", a.kafka, "t"),
	}
	var inputs []io.WriteCloser
	for _, p := range producers {
		in, err := p.StdinPipe()
		a.must(errors.Join(err, p.Start()))
		inputs = append(inputs, in)
	}
	var want []string
	for round := range 2 {
		if round > 0 {
			leader := a.awaitReplicas()
			a.place("t", leader)
			a.must(leader.Kill())
		}
		for i, in := range inputs {
			want = append(want, fmt.Sprint(round, "-", i))
			fmt.Fprintln(in, want[len(want)-1])
			a.eventually(func() error {
				if got := strings.Fields(a.cli("stream", "consume", "t")); !slices.Equal(got, want) {
					return fmt.Errorf("the stream has %v, want %v", got, want)
				}
				return nil
			})
		}
	}
	for i, p := range producers {
		a.must(errors.Join(inputs[i].Close(), p.Wait()))
	}
}

// TestLifeCycle restores a backup into a secured cluster, runs a job there, drains an agent, and corrupts the cluster's
// state on one server.
func TestLifeCycle(t *testing.T) {
	dir, single := t.TempDir(), start(t, false)
	backup := filepath.Join(dir, "backup.tar")
	single.run(`{"n": 41}`+"\n", "kcat", "-b", single.kafka, "-P", "-t", "numbers")
	single.cli("stream", "backup", backup)
	a := startCluster(t, localcluster.Options{Servers: 3, Workers: 1, Brokers: 1, Secure: true, Streams: map[string]any{"storage": "replicated"},
		Configure: func(node int, c map[string]any) {
			if node == 1 {
				single.cli("stream", "restore", backup, "--data-dir", c["data_dir"].(string))
			}
		}})
	a.contains(a.cli("stream", "consume", "numbers"), "41")

	a.must(os.WriteFile(filepath.Join(a.Secrets(), "STREAMS"), []byte(a.cli("stream", "credentials")), 0o600))
	a.cli("sql", "--submit", "--wait", "--state", filepath.Join(dir, "state"), "-e", `
		CREATE TABLE numbers (n int) WITH (connector = 'stream', credentials = '${STREAMS}', 'scan.bounded.mode' = 'latest-offset');
		CREATE TABLE results (n int) WITH (connector = 'stream', credentials = '${STREAMS}');
		INSERT INTO results SELECT n + 1 FROM numbers`)

	a.drain(a.Servers()[1])
	a.contains(a.cli("stream", "status", "-o", "json"), `"draining"`)

	damaged := a.Servers()[0]
	a.must(damaged.Kill())
	a.must(filepath.WalkDir(filepath.Join(damaged.Data(), "raft"), func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			a.flipBits(rand.New(rand.NewPCG(1, 0)), path)
		}
		return err
	}))
	t.Log("starting the damaged server:", damaged.Start(a.ctx))
	a.contains(a.cli("stream", "consume", "results"), `{"n":42}`)
}

// Requests leave a frozen leader, both those that were sent to it and those that a follower has forwarded.
func TestFrozenLeader(t *testing.T) {
	a := startCluster(t, localcluster.Options{Servers: 3, Streams: map[string]any{"storage": "replicated"}})
	a.awaitReplicas()
	a.run("kept\n", "kcat", "-b", a.kafka, "-P", "-t", "t")
	leader := a.awaitReplicas()
	a.place("t", leader, leader, leader)
	follower := a.Servers()[(leader.Index()+1)%3]
	a.must(leader.Signal(syscall.SIGSTOP))
	defer func() { a.must(leader.Kill()) }()
	a.contains(a.cli("stream", "consume", "t", "--address", follower.HTTP), "kept")
	a.contains(a.cli("stream", "consume", "t", "--address", leader.HTTP+","+follower.HTTP), "kept")
}

// After weir agent recover, the other servers return with their replicas but without their Raft logs.
func TestRecoverQuorum(t *testing.T) {
	a := startCluster(t, localcluster.Options{Servers: 3, Streams: map[string]any{"storage": "replicated"}})
	a.awaitReplicas()
	a.run("kept\n", "kcat", "-b", a.kafka, "-P", "-t", "t")
	survivor := a.awaitReplicas()
	a.must(survivor.Signal(syscall.SIGSTOP)) // so that no other server has a longer log
	for _, n := range a.Servers() {
		if n != survivor {
			a.must(errors.Join(n.Kill(), os.RemoveAll(filepath.Join(n.Data(), "raft"))))
		}
	}
	a.must(survivor.Kill())
	a.contains(a.run("", a.weir, "agent", "recover", "--config", survivor.ConfigPath()), "remove the directory raft")
	a.must(survivor.Start(a.ctx))
	for _, n := range a.Servers() {
		if n != survivor {
			a.must(n.Start(a.ctx))
		}
	}
	a.contains(a.cli("stream", "consume", "t"), "kept")
	a.awaitReplicas()
}

// A job that has failed on a bad record continues once its table skips such records.
func TestSkipBadRecords(t *testing.T) {
	a, state := start(t, false), t.TempDir()
	a.run("a:{\"n\": 1}\na:{\"n\": \"x\"}\na:\na:{\"n\": 2}\n", "kcat", "-b", a.kafka, "-P", "-t", "i", "-p", "0", "-K:", "-Z")
	insert := func(options string) (string, error) {
		return a.Run(a.ctx, "sql", "--state", state, "-e", `
			CREATE TABLE i (n int) WITH (connector = 'stream', 'scan.bounded.mode' = 'latest-offset'`+options+`);
			CREATE TABLE o (n int) WITH (connector = 'stream'); INSERT INTO o SELECT sum(n) FROM i`)
	}
	_, err := insert("")
	a.contains(fmt.Sprint(err), "bad record", "'bad-records' = 'skip'")
	_, err = insert(", 'bad-records' = 'skip'")
	a.must(err)
	a.contains(a.cli("stream", "consume", "o"), `{"n":3}`)
}

// With bucket-only storage, a cluster that has nothing of the old one continues its streams, even with fewer brokers.
func TestBucketOutlivesCluster(t *testing.T) {
	settings := map[string]any{"storage": "bucket", "bucket": newS3(t).Location("bucket/streams")}
	old := startCluster(t, localcluster.Options{Servers: 3, Streams: settings})
	old.must(old.AwaitBrokers(old.ctx))
	old.awaitReplicas()
	old.run("kept\n", "kcat", "-b", old.kafka, "-P", "-t", "t")
	for _, n := range old.Nodes() {
		old.must(n.Kill())
	}
	a := startWith(t, false, settings)
	a.contains(a.cli("stream", "consume", "t"), "kept")
}

// A job's name belongs to its streams, as it does to its files or topics.
func TestJobKeepsItsName(t *testing.T) {
	a, state := start(t, false), t.TempDir()
	insert := func(stream string) (string, error) {
		a.run(`{"n": 1}`+"\n", "kcat", "-b", a.kafka, "-P", "-t", stream)
		return a.Run(a.ctx, "sql", "--job", "copy", "--state", state, "--fresh", "-e", fmt.Sprintf(`
			CREATE TABLE i (n int) WITH (connector = 'stream', stream = '%s', 'scan.bounded.mode' = 'latest-offset');
			CREATE TABLE o (n int) WITH (connector = 'stream', stream = '%[1]s-copy'); INSERT INTO o SELECT * FROM i`, stream))
	}
	_, err := insert("first")
	a.must(err)
	_, err = insert("second")
	a.contains(fmt.Sprint(err), "stream first-copy")
}
