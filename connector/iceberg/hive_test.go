package iceberg

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/metastore"
	"github.com/weirflow/weir/internal/format/metastore/metastoretest"
)

var quickRetries = sinkOption(func(w *writing) { w.testing.backoff = time.Millisecond })

// TestHiveSurvive kills a job while requests to the metastore and their responses are lost.
func TestHiveSurvive(t *testing.T) {
	s := metastoretest.Start(t, metastoretest.Options{})
	location, query, _ := strings.Cut(places(t)["s3"](), "?")
	parameters, err := url.ParseQuery(query)
	no(t, err)
	in := Hive(Metastore{URI: s.URI, S3Endpoint: parameters.Get("endpoint")})
	var commits atomic.Int64
	s.Intercept(func(method string, handle func()) bool {
		n := int64(1)
		if strings.HasPrefix(method, "alter_table") {
			n = commits.Add(1)
		}
		if n%7 != 0 {
			handle()
		}
		return n%7 != 0 && n%5 != 0
	})
	sink := Sink[ride]("default.rides", in, Location(location), quickRetries)
	sinktest.Survive(t, sink, 2, rideOf, counted(t, Source[ride]("rides", in), commits.Load))
	if commits.Load() < 14 || s.ExpireLocks() != 0 {
		t.Errorf("there were %d commits, or a lock remains", commits.Load())
	}
}

// TestHiveWriters has concurrent writers, which either the lock or the conditional update must protect by itself.
func TestHiveWriters(t *testing.T) {
	for _, o := range []metastoretest.Options{{IgnoresExpected: true}, {Without: []string{"lock"}}} {
		s := metastoretest.Start(t, o)
		in, client := Hive(Metastore{URI: s.URI}), metastore.Client{Config: metastore.Config{URIs: s.URI}}
		defer client.Close()
		c, err := named("rides", in.c)
		no(t, err)
		defer c.Close()
		m := newWriting("rides", reflect.TypeFor[ride](), false, nil).w.begin()
		m.Properties[lockEnabled] = fmt.Sprint(o.Without == nil)
		_, err = c.create(t.Context(), m)
		no(t, err)

		var writers sync.WaitGroup
		for i := range 3 {
			j := &sinktest.Job[ride]{Name: flow.JobID(fmt.Sprint("job", i))}
			no(t, j.Start(t.Context(), Sink[ride]("rides", in, quickRetries)))
			writers.Go(func() {
				defer j.Stop()
				for n := 4 * i; n < 4*i+4; n++ {
					err := j.Write(rideOf(n))
					if _, failed := j.End(t.Context()); err != nil || failed != nil {
						t.Error(err, failed)
					}
				}
			})
		}
		writers.Wait()
		got, err := read(t, Source[ride]("default.rides", in))
		e, failed := client.Table(t.Context(), "default", "rides")
		no(t, errors.Join(err, failed))
		if !slices.Equal(numbers(got), upTo(12)) || e.Parameters["numRows"] != "12" || e.Parameters["previous_metadata_location"] == "" {
			t.Errorf("%+v: the table has %v and %v", o, numbers(got), e.Parameters)
		}
	}
}

// TestHiveExpiredLock has another writer commit after the lock has expired, on a server that updates unconditionally.
func TestHiveExpiredLock(t *testing.T) {
	s := metastoretest.Start(t, metastoretest.Options{IgnoresExpected: true})
	in := Hive(Metastore{URI: s.URI})
	slow, other := &sinktest.Job[ride]{Name: "slow"}, &sinktest.Job[ride]{Name: "other"}
	for _, j := range []*sinktest.Job[ride]{slow, other} {
		no(t, j.Start(t.Context(), Sink[ride]("rides", in, quickRetries)))
		defer j.Stop()
	}
	s.Intercept(func(method string, handle func()) bool {
		if method == "heartbeat" {
			s.Intercept(nil)
			s.ExpireLocks()
			err := other.Write(rideOf(0))
			if _, failed := other.End(t.Context()); err != nil || failed != nil {
				t.Error(err, failed)
			}
		}
		handle()
		return true
	})
	write(t, slow, 1, 2, 1)
	wantRides(t, "rides", in, 2)
}

func TestHiveRejections(t *testing.T) {
	s := metastoretest.Start(t, metastoretest.Options{})
	in, client := Hive(Metastore{URI: s.URI}), metastore.Client{Config: metastore.Config{URIs: s.URI}}
	defer client.Close()
	j := &sinktest.Job[ride]{Name: "job"}
	no(t, j.Start(t.Context(), Sink[ride]("rides", in)))
	j.Stop()
	no(t, client.CreateTable(t.Context(), metastore.NewTable("default", "plain", metastore.Storage{})))
	redirected := metastore.NewTable("default", "redirected", metastore.Storage{})
	redirected.Parameters["table_type"], redirected.Parameters[metadataLocation] = "ICEBERG", "s3://b/m.metadata.json?endpoint="+s.URI
	no(t, client.CreateTable(t.Context(), redirected))

	confine.Set(&confine.Policy{Allow: []string{t.TempDir()}})
	defer confine.Set(nil)
	for name, want := range map[string]string{"plain": "is not an Iceberg table", "other.rides": "has no database", "a.b.c": "database.table",
		"redirected": "has URL parameters", "rides": "access denied", "created": "access denied"} {
		if err := j.Start(t.Context(), Sink[ride](name, in)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the error is %v, want %q", name, err, want)
		}
		j.Stop()
	}
	if _, err := os.Stat(s.Warehouse + "/created"); err == nil {
		t.Error("a table was created outside the allowed locations")
	}
}

// TestHiveColumns alters a table, also in a metastore that does not let its clients move columns.
func TestHiveColumns(t *testing.T) {
	for without, want := range map[string]string{"": "[{id bigint } {c int }]", "setMetaConf": "[{id int } {a string } {b int }]"} {
		s := metastoretest.Start(t, metastoretest.Options{Without: []string{without}})
		e := evolutionOf(t, map[string]string{"uri": s.URI, "table": "t"})
		e.Open("id int", "a text", "b int")
		e.Commit("1|a|2")
		e.Alter("type id long", "drop a", "rename b c")
		e.Want("1|2")
		client := metastore.Client{Config: metastore.Config{URIs: s.URI}}
		entry, err := client.Table(t.Context(), "default", "t")
		no(t, errors.Join(err, client.Close()))
		if got := fmt.Sprint(entry.Columns); got != want {
			t.Errorf("the metastore has the columns %s, want %s", got, want)
		}
	}
}
