package database

import (
	"archive/zip"
	"bytes"
	"flag"
	"os"
	"path"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
)

var rewrite = flag.Bool("rewrite", false, "write testdata/version1.zip again")

const storedFiles = "testdata/version1.zip"

// recordStoredFiles stores a base snapshot, checkpoints of jobs, and log entries after both.
func recordStoredFiles(t *testing.T) {
	s := newTestServer(t, func(o *Options) { o.testing.baseEntries, o.testing.checkpointInterval = 8, time.Hour },
		func(o *Options) { o.MaxFormat = func() int { return firstFormat } })
	c := s.connect()
	c.exec("CREATE DATABASE other")
	c.exec(`CREATE SCHEMA shop; CREATE SECRET rows AS '3';
		CREATE TABLE shop.items (id serial PRIMARY KEY, name text NOT NULL, price numeric(6, 2) DEFAULT 1.5, tags text[], at timestamptz);
		CREATE TABLE sales (item int, n bigint); COMMENT ON TABLE sales IS 'with duplicates';
		CREATE SOURCE numbers (n int) WITH (connector = 'datagen', 'number-of-rows' = '${rows}', 'fields.n.kind' = 'sequence',
			'fields.n.start' = '1', 'fields.n.end' = '3');
		INSERT INTO shop.items (name, tags, at) VALUES ('pen', '{a,b}', '2026-01-02 03:04:05Z'), ('ink', NULL, NULL);
		INSERT INTO sales VALUES (1, 2), (1, 2), (2, 3);
		CREATE VIEW known AS SELECT * FROM sales WHERE n IN (SELECT n FROM numbers);
		CREATE MATERIALIZED VIEW revenue WITH (retention = '36500 d') AS
			SELECT name, sum(n * price) AS total, max(n) AS most FROM known JOIN shop.items i ON i.id = item GROUP BY name;
		CREATE MATERIALIZED VIEW best AS SELECT name FROM revenue ORDER BY total DESC LIMIT 1; CREATE INDEX by_total ON revenue (total)`)
	c.exec("ALTER TABLE sales ADD COLUMN note text")
	c.exec("INSERT INTO sales VALUES (2, 2, 'later')")
	s.stop()
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	for _, err := range []error{w.AddFS(os.DirFS(s.options.Location)), w.Close(), os.WriteFile(storedFiles, archive.Bytes(), 0o600)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	s.start()
}

func withStoredFiles(t *testing.T) func(*Options) {
	return func(o *Options) {
		archive, err := zip.OpenReader(storedFiles)
		if err == nil {
			defer archive.Close()
			err = os.CopyFS(o.Location, archive)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// During a rolling upgrade, a join writes portable checkpoints, and the files that it was restored from become garbage.
func TestCheckpointsAreCompleteAfterRollingUpgrade(t *testing.T) {
	var accepted atomic.Int32
	s := newTestServer(t, withStoredFiles(t), func(o *Options) {
		o.testing.checkpointInterval = time.Millisecond
		o.MaxFormat = func() int { return int(accepted.Load()) }
	})
	c := s.connect()
	st, err := store.Open(t.Context(), s.options.Location)
	c.must(err)
	defer st.Close()
	job := store.OpenJob(st, flow.JobID(path.Base(c.jobKeys("revenue"))), store.JobOptions{})
	defer job.Close()
	for _, format := range []int32{firstFormat, LatestFormat} {
		accepted.Store(format)
		c.must(c.d.upgradeFormat())
		seen := map[uint64]bool{}
		c.await("more checkpoints than are retained", func() bool {
			c.exec("INSERT INTO sales VALUES (1, 1)")
			if m, err := job.Load(t.Context(), 0); err == nil {
				seen[m.Epoch] = true
			}
			return len(seen) > 6
		})
	}
	s.stop()
	defer s.start()
	m, err := job.Load(t.Context(), 0)
	c.must(err)
	m.Files(func(f *checkpoint.File) {
		if _, err := store.ReadAll(t.Context(), st, f.Blob); err != nil {
			t.Error(err)
		}
	})
}

func TestStoredFiles(t *testing.T) {
	if *rewrite {
		recordStoredFiles(t)
	}
	s := newTestServer(t, withStoredFiles(t))
	c := s.connect()
	c.want("SHOW DATABASES", "other", "weir")
	c.want("SELECT id, name, price, tags[2], extract(epoch FROM at)::bigint FROM shop.items", "1|pen|1.50|b|1767323045", "2|ink|1.50|null|null")
	c.want("SELECT * FROM sales", "1|2|null", "1|2|null", "2|2|later", "2|3|null")
	c.want("SELECT * FROM revenue", "ink|7.50|3", "pen|6.00|2")
	c.want("SELECT * FROM best", "ink")
	// The jobs continue from their state.
	c.exec("DELETE FROM sales WHERE n = 3; INSERT INTO shop.items (name) VALUES ('pad'); INSERT INTO sales VALUES (3, 1)")
	c.want("SELECT * FROM revenue WHERE total < 4", "ink|3.00|2", "pad|1.50|1")
	c.want("SELECT * FROM best", "pen")
	c.exec("REFRESH SOURCE numbers")
	c.want("VERIFY MATERIALIZED VIEW revenue")
	c.want("SELECT name FROM weir_catalog.objects WHERE state NOT IN ('', 'ready')")
}

// TestGuide runs the statements of the guide that need no other server, and compares the results that it shows.
func TestGuide(t *testing.T) {
	page, err := os.ReadFile("../docs/guide/views.md")
	if err != nil {
		t.Fatal(err)
	}
	c, compared := newTestServer(t, inMemory(t)).connect(), 0
	for _, block := range regexp.MustCompile("(?s)```sql\n(.*?)```\n(?:\n```text\n(.*?)\n```)?").FindAllStringSubmatch(string(page), -1) {
		if strings.Contains(block[1], "connector") {
			if _, err := c.Parse(block[1]); err != nil {
				t.Errorf("%s: %v", block[1], err)
			}
			continue
		}
		got := strings.Join(c.exec(block[1]), "\n")
		if block[2] == "" {
			continue
		}
		compared++
		if want := strings.SplitN(strings.ReplaceAll(block[2], " ", ""), "\n", 3)[2]; got != want {
			t.Errorf("%s returns\n%s\nbut the guide has\n%s", block[1], got, want)
		}
	}
	if compared < 2 {
		t.Errorf("only %d results were compared", compared)
	}
}
