package database

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/weirflow/weir/database/internal/pgcatalog"
)

func TestSystemCatalogFollowsTheTransaction(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c, other := s.connectWith(ConnOptions{User: "ada"}), s.connect()
	const list = "select oid::regclass, relkind, relpersistence from pg_class where oid >= 16384 and pg_table_is_visible(oid) order by relname"
	c.exec("begin; create table t (a int, b text default 'x', primary key (b)); create index on t (a); create temp table scratch (a int)")
	c.want(list, "scratch|r|t", "t|r|p", "t_a_idx|i|p", "t_pkey|i|p")
	other.want(list)
	c.exec("commit; insert into t values (1, 'a'); create materialized view m as select a from t")
	c.exec("create database second")
	other.want(list, "m|m|p", "t|r|p", "t_a_idx|i|p", "t_pkey|i|p")
	const temporary = "select pg_is_other_temp_schema(oid), oid = pg_my_temp_schema() from pg_namespace where nspname like 'pg_temp%'"
	c.want(temporary, "false|true")
	other.want(temporary, "true|false")
	other.want("select table_name from information_schema.tables where table_name in ('scratch', 't')", "t")
	c.want("select indexdef from pg_indexes", "CREATE INDEX t_a_idx ON public.t USING btree (a)", "CREATE UNIQUE INDEX t_pkey ON public.t USING btree (b)")
	c.want("select column_default from weir.information_schema.columns where table_name = 't'", "'x'::text", "null")
	c.want("select reltuples, pg_table_size(oid) > 0 from pg_class where relname = 'm'", "1|true")
	c.want("select datname, current_user from pg_database", "second|ada", "weir|ada")
	c.want("select count(*) from pg_attribute where attrelid = 'weir_catalog.dependencies'::regclass", "2")
}

func TestSystemRelationsFollowTheSearchPath(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("create table public.pg_am (a int); create table tables (a int)")
	const found = "select (select count(*) > 0 from pg_am), (select count(*) > 0 from tables), 'public.pg_am'::regclass"
	c.want(found, "true|false|public.pg_am")
	c.exec("set search_path = information_schema, public, pg_catalog, weir_catalog")
	c.want(found, "false|true|pg_am")
	c.want("select count(*) from status", "1")
	c.fails("select * from other.pg_catalog.pg_class", "42P01", "search_path")
}

func TestSystemFunctionsInViews(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c := s.connect()
	c.exec(`create table t (n bigint); create view names as select oid::regclass as name from pg_class where relname = 't';
		create materialized view m as select pg_size_pretty(public.t.n::numeric), format_type(n::oid, null) from public.t`)
	c.fails("create materialized view bad as select current_user, n from t", "0A000", "materialized view")
	c.fails("create materialized view bad as select 't'::regclass, n from t", "0A000", "materialized view")
	c.fails("create materialized view bad as select n::regclass, n from t", "0A000", "materialized view")
	c.fails("create materialized view bad as select * from names", "0A000", "system catalog")
	c = s.restart()
	c.exec("insert into t values (20)")
	c.want("table m", "20 bytes|bigint")
	c.want("table names", "t")
}

func TestSettingFunctions(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.want("select set_config('timezone', 'Asia/Tokyo', false), set_config('app.user', 'ada', false), set_config('jit', 'on', true)", "Asia/Tokyo|ada|on")
	c.want("select current_setting('TimeZone'), current_setting('app.user'), setting from pg_settings where name = 'jit'", "Asia/Tokyo|ada|off")
	c.fails("select set_config('nothing', '1', false)", "42704", "nothing")
	c.fails("select set_config('jit', 'on', false) from pg_am", "0A000", "FROM")
	c.exec("set statement_timeout = 20")
	c.fails("select pg_sleep(3600)", "57014", "timeout")
	c.fails("select pg_sleep(3600) from pg_am", "57014", "timeout")
}

func TestParametersOfCatalogQueries(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	const text = `with recursive t(oid) as (select oid from pg_type where oid = any($1::oid[]) union select typelem from pg_type join t using (oid))
		select array_agg(oid) from t where pg_table_size($2) = 0 and $3::regtype = oid`
	if got := c.exec(text, "{1016,23}", "pg_am", "bigint"); len(got) != 1 || got[0] != "{20}" {
		t.Errorf("got %q", got)
	}
	statements, _ := c.Parse(text)
	d, err := c.Describe(t.Context(), statements[0], nil)
	if err != nil {
		t.Fatal(err)
	}
	const oidArray = 1028 // asyncpg has no other way to transfer the arrays of its type lookup.
	if pgcatalog.OIDOf(d.Parameters[0]) != oidArray || pgcatalog.OIDOf(d.Columns[0].Type) != oidArray {
		t.Errorf("got %v, want the type oid[] for the first parameter and the column", d)
	}
}

func TestUnreadableStreamsAreListed(t *testing.T) {
	var failure error
	c := newTestServer(t, inMemory(t), func(o *Options) {
		o.Streams = func(context.Context) ([]string, error) { return []string{"gone"}, failure }
	}).connect()
	c.want("select relname, attname from pg_class c left join pg_attribute on attrelid = c.oid where relnamespace = 'public'::regnamespace", "gone|null")
	c.noticed("gone is listed without columns")
	failure = errors.New("no leader")
	c.fails("table pg_tables", "58000", "no leader")
}

func TestTimeZonesWithOffsets(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	for value, want := range map[string]string{"'GMT-02:00'": "02:00:00+02", "'UTC+3'": "21:00:00-03", "'+02'": "02:00:00+02", "5.5": "05:30:00+05:30",
		"-7": "17:00:00-07", "'+02:00'": "22:00:00-02", "'Etc/GMT-1'": "01:00:00+01"} {
		c.exec("SET TIME ZONE " + value)
		c.want("SELECT substr((timestamptz '2026-01-02 00:00:00+00')::text, 12)", want)
	}
	c.fails("SET TIME ZONE 99", "22023", "")
}

func TestStreamsAreListedAsTables(t *testing.T) {
	c := newTestServer(t, inMemory(t), withStreams(t), func(o *Options) {
		o.Streams = func(context.Context) ([]string, error) { return []string{"Page.views"}, nil }
	}).connect()
	c.exec("create table producer (page text, n int) with (connector = 'stream', stream = 'Page.views', format = 'avro-confluent')")
	c.exec("insert into producer values ('a', 1)")
	const name = `public."Page.views"`
	listed := func() {
		t.Helper()
		c.want("select string_agg(attname, ',' order by attnum) from pg_attribute where attrelid = '"+name+"'::regclass",
			strings.Join(c.columnNames("select * from "+name), ","))
		c.want("select table_name from information_schema.tables where table_schema = 'public' and table_type = 'BASE TABLE'", "Page.views", "producer")
		c.want("select page from "+name, "a")
	}
	listed()
	c.exec("create view pages as select page from " + name) // The stream now has an implicit table.
	listed()
	c.want("select view_name, table_name from information_schema.view_table_usage", "pages|Page.views")
}

func (c *testConn) columnNames(query string) (names []string) {
	for _, row := range c.exec("describe " + query) {
		name, _, _ := strings.Cut(row, "|")
		names = append(names, name)
	}
	return names
}
