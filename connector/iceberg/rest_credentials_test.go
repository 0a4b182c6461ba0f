package iceberg

import (
	"strconv"
	"strings"
	"testing"
	"time"

	_ "github.com/weirflow/weir/checkpoint/store/cloud"
	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/flow"
)

var warehouses = map[string]string{"s3": "s3://lake", "azblob": "abfss://lake@account.dfs.core.windows.net", "gs": "gs://lake"}

// vending returns a catalog that vends new credentials whenever a table is loaded.
func vending(t *testing.T, scheme, warehouse string) (*fakeCatalog, *storetest.Clouds) {
	clouds, c := storetest.NewClouds(t), newFakeCatalog(t, warehouse)
	c.config["s3.endpoint"] = clouds.S3.URL
	c.vend = func() map[string]string {
		g := clouds.Issue(scheme, true)
		ms := strconv.FormatInt(g.Until.UnixMilli(), 10)
		return map[string]map[string]string{
			"s3":     {"s3.access-key-id": g.Key, "s3.secret-access-key": g.Secret, "s3.session-token": g.Token, "s3.session-token-expires-at-ms": ms},
			"azblob": {"adls.sas-token.account.dfs.core.windows.net": g.Token},
			"gs":     {"gcs.oauth2.token": g.Token, "gcs.oauth2.token-expires-at": ms},
		}[scheme]
	}
	return c, clouds
}

// TestVendedCredentials lets the credentials expire while writers, the committer, the enumerator and a reader hold them.
func TestVendedCredentials(t *testing.T) {
	for scheme, warehouse := range warehouses {
		t.Run(scheme, func(t *testing.T) {
			c, clouds := vending(t, scheme, warehouse)
			catalog := REST(c.URL, Warehouse("w"))
			j := &sinktest.Job[flow.Change[ride]]{Name: "job", Subtasks: 1}
			defer j.Stop()
			for n := range 5 {
				if n%3 == 0 {
					no(t, j.Start(t.Context(), ChangeSink[ride]("a.b.rides", catalog, Key("n"), MergeFiles(4), ExpireAfter(time.Nanosecond))))
				}
				no(t, j.Write(flow.Change[ride]{Row: rideOf(n % 3)}))
				clouds.Expire()
				_, err := j.End(t.Context())
				no(t, err)
			}
			wantRides(t, "a.b.rides", catalog, 3)

			appends := &sinktest.Job[ride]{Name: "appends"}
			defer appends.Stop()
			no(t, appends.Start(t.Context(), Sink[ride]("a.b.log", catalog)))
			f := follow(t, Source[ride]("a.b.log", catalog, Follow(time.Second)))
			f.opened = clouds.Expire
			for n := range 3 {
				write(t, appends, n, n+1, 1)
				clouds.Expire()
				if got, err := f.poll(); err != nil || len(got) != 1 || got[0].N != int64(n) {
					t.Fatalf("poll %d: %v: %v", n, numbers(got), err)
				}
			}

			write(t, appends, 3, 4, 1)
			f.opened = func() {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.tables["log"].UUID = "another"
				clouds.Expire()
			}
			_, err := f.poll()
			wantStop(t, err, "dropped and recreated")
		})
	}
}

func TestVendedCredentialsAreConfined(t *testing.T) {
	defer confine.Set(nil)
	for scheme, warehouse := range warehouses {
		c, clouds := vending(t, scheme, warehouse)
		catalog := REST(c.URL, Warehouse("w"))
		allowed := map[string]string{"s3": clouds.S3.Location("lake/open"), "azblob": "azblob://lake/open?storage_account=account", "gs": "gs://lake/open"}
		confine.Set(&confine.Policy{Allow: []string{allowed[scheme]}})
		j := &sinktest.Job[ride]{Name: "job"}
		wantStop(t, j.Start(t.Context(), Sink[ride]("a.b.closed", catalog)), "access denied")
		no(t, j.Start(t.Context(), Sink[ride]("a.b.open", catalog)))
		write(t, j, 0, 1, 1)
		j.Stop()
		wantRides(t, "a.b.open", catalog, 1)
		// Another server under the same bucket name is another bucket.
		confine.Set(&confine.Policy{Allow: []string{"s3://lake/open", "azblob://lake/open?storage_account=other"}})
		_, err := read(t, Source[ride]("a.b.open", catalog))
		wantStop(t, err, "access denied")
	}
}

func TestGrantIn(t *testing.T) {
	const azure, host, sas = "abfss://lake@account.dfs.core.windows.net/t", "account.dfs.core.windows.net", "se=2026-05-06T00%3A00%3A00Z&sig=x"
	for _, c := range []struct {
		location, config string
		want             object.Grant
	}{
		{"s3a://lake/t", "s3.access-key-id k s3.secret-access-key s s3.session-token-expires-at-ms 5", object.Grant{Key: "k", Secret: "s", Until: time.UnixMilli(5)}},
		{"gs://lake/t", "gcs.oauth2.token x gcs.oauth2.token-expires-at 5", object.Grant{Token: "x", Until: time.UnixMilli(5)}},
		{"gs://lake/t", "s3.access-key-id k s3.session-token x", object.Grant{}},
		{azure, "adls.sas-token." + host + " " + sas + " adls.sas-token-expires-at-ms." + host + " 5", object.Grant{Token: sas, Until: time.UnixMilli(5)}},
		{azure, "adls.sas-token.account " + sas, object.Grant{Token: sas, Until: day}},
		{azure, "adls.sas-token sig=x", object.Grant{Token: "sig=x"}},
		{azure, "adls.sas-token.other.dfs.core.windows.net sig=x", object.Grant{}},
		{"wasbs://lake@account.blob.core.windows.net/t", "adls.sas-token." + host + " sig=x", object.Grant{Token: "sig=x"}},
	} {
		config := map[string]string{}
		for words := strings.Fields(c.config); len(words) > 0; words = words[2:] {
			config[words[0]] = words[1]
		}
		got, ok := grantIn(config, c.location)
		if ok != (c.want != object.Grant{}) || got.Key+got.Secret+got.Token != c.want.Key+c.want.Secret+c.want.Token || !got.Until.Equal(c.want.Until) {
			t.Errorf("%s with %s: got %+v", c.location, c.config, got)
		}
	}
}
