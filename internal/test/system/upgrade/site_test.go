package upgrade

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// site is a cluster with an in-process S3 server, and the content that a test has written to both. Its methods fail the
// test.
//
// The archive of a site holds the data directories of its servers, the bucket's objects (bucket/) and the expected
// content (want.json). It can be opened in any directory, on any ports and at any later time.
type site struct {
	*localcluster.Cluster
	workspace
	ctx     context.Context
	s3      *storetest.S3
	started time.Time
	// want has a section of lines for each kind of content. The functions that write add to it.
	want Results
}

func newSite(t *testing.T, weir string) *site {
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	t.Cleanup(cancel)
	s := &site{workspace: workspace{t, weir, t.TempDir()}, ctx: ctx, s3: storetest.NewS3(), want: Results{}}
	t.Cleanup(s.s3.Close)
	s.s3.Page(1 << 20)
	return s
}

// inBucket returns the URL of a directory in the site's bucket. Such URLs are stored, so they cannot contain the S3
// server's port. They name a host that does not exist, and the S3 server is the HTTP proxy of every process.
func inBucket(dir string) string { return "s3://bucket/" + dir + "?endpoint=http://s3.invalid" }

func (s *site) environment() []string {
	return []string{"HTTP_PROXY=" + s.s3.URL, "NO_PROXY=localhost", "AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret"}
}

// startCluster starts the site's cluster with stream storage, and waits until the streams are served.
func (s *site) startCluster(o localcluster.Options) {
	s.t.Helper()
	o.Binary = s.weir
	o.Dir = s.dir
	o.Env = s.environment()
	o.Streams["min_free"] = "16MiB"
	s.started = time.Now()
	c, err := localcluster.Start(s.ctx, o)
	s.must(err)
	s.Cluster = c
	s.t.Cleanup(func() {
		for _, n := range c.Nodes() {
			if s.t.Failed() {
				s.t.Logf("%s:\n%s", n.Name, n.Tail(30))
			}
		}
		s.must(c.Close())
	})
	s.awaitStreams()
}

var recordedClusters atomic.Int32

// privateHosts returns loopback addresses for a cluster that is recorded. Servers store the addresses of their peers, and
// try them after a restart. On 127.0.0.1, those ports could belong to another test by then.
func privateHosts() func(node int) string {
	cluster := recordedClusters.Add(1)
	return func(node int) string { return fmt.Sprintf("127.87.%d.%d", cluster, node+1) }
}

// awaitStreams waits until a server serves the streams, and no replica is missing.
func (s *site) awaitStreams() {
	s.t.Helper()
	s.eventually(func() error {
		status, err := s.Client(token.Read).StreamStatus(s.ctx)
		if err != nil {
			return err
		}
		if status.UnderReplicated > 0 || status.OfflinePartitions > 0 {
			return fmt.Errorf("the status of the streams is %+v", status)
		}
		_, err = s.Run(s.ctx, "stream", "list")
		return err
	})
}

// eventually retries for up to three minutes, which is several runs of the maintenance of streams.
func (s *site) eventually(attempt func() error) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, 3*time.Minute)
	defer cancel()
	for err := attempt(); err != nil; err = attempt() {
		select {
		case <-time.After(200 * time.Millisecond):
		case <-ctx.Done():
			s.t.Fatal(err)
		}
	}
}

// cli runs a weir command against the cluster, and returns its output.
func (s *site) cli(args ...string) string {
	s.t.Helper()
	var stderr bytes.Buffer
	cmd := s.CLI(s.ctx, args...)
	cmd.Env = append(cmd.Env, s.environment()...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		s.t.Fatalf("weir %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}
	return string(out)
}

// add counts a line in a section.
func (r Results) add(section, line string) {
	if r[section] == nil {
		r[section] = map[string]int{}
	}
	r[section][line]++
}

func (r Results) addAll(section string, lines []string) Results {
	for _, line := range lines {
		r.add(section, line)
	}
	return r
}

// remove removes the lines of a section that begin with a key and a space.
func (r Results) remove(section, key string) {
	maps.DeleteFunc(r[section], func(line string, _ int) bool { return strings.HasPrefix(line, key+" ") })
}

// replace adds a line to a section in place of those with the same key.
func (r Results) replace(section, key, value string) {
	r.remove(section, key)
	r.add(section, key+" "+value)
}

// compare describes how some sections differ from those that were written.
func (s *site) compare(got Results, sections ...string) error {
	want := Results{}
	for _, section := range sections {
		if len(s.want[section]) == 0 {
			s.t.Fatalf("nothing was written to the section %q", section)
		}
		want[section] = s.want[section]
	}
	if d := got.Differences(want); d != "" {
		return fmt.Errorf("the content differs from what was written:\n%s", d)
	}
	return nil
}

// killAndPack kills all processes, and archives some folders of the site, its bucket and the expected content.
func (s *site) killAndPack(archive string, folders ...string) {
	// The SQL server would shut down in order if only its agent were killed.
	for pid := range s.Processes() {
		if p, err := os.FindProcess(pid); err == nil {
			_ = p.Kill() // It may have ended with its agent.
		}
	}
	s.must(s.Close())
	var listing struct{ Contents []struct{ Key string } }
	s.must(xml.Unmarshal(s.object(http.MethodGet, "?list-type=2", ""), &listing))
	for _, o := range listing.Contents {
		s.write("bucket/"+o.Key, string(s.object(http.MethodGet, o.Key, "")))
	}
	want, err := json.MarshalIndent(s.want, "", "\t")
	s.must(err)
	s.write("want.json", string(want))
	s.must(Pack(recording(s.t).file(archive), s.dir, append(folders, "bucket", "want.json")...))
}

// unpack restores the files, the bucket and the expected content of an archive.
func (s *site) unpack(archive string) {
	s.must(Unpack(archive, s.dir))
	s.must(json.Unmarshal([]byte(s.read("want.json")), &s.want))
	s.must(fs.WalkDir(os.DirFS(s.path("bucket")), ".", func(key string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			s.object(http.MethodPut, key, s.read(filepath.Join("bucket", key)))
		}
		return err
	}))
}

// object sends a request for a key to the bucket, and returns the body of the response.
func (s *site) object(method, key, body string) []byte {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.ctx, method, s.s3.URL+"/bucket/"+key, strings.NewReader(body))
	s.must(err)
	response, err := s.s3.Client().Do(request)
	s.must(err)
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	s.must(err)
	if response.StatusCode >= http.StatusMultipleChoices {
		s.t.Fatalf("%s %s: %s", method, key, response.Status)
	}
	return data
}
