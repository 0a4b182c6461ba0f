package session

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/parse"
)

func TestTableIdentity(t *testing.T) {
	t.Setenv("TEST_TOPIC", "confidential")
	for _, c := range [][2]string{
		{"connector = 'kafka', topic = 'clicks', brokers = 'a:1', 'scan.startup.mode' = 'latest-offset'", "kafka topic='clicks'"},
		{"connector = 'kafka', topic = '${TEST_TOPIC}'", "kafka topic='#31510842'"},
		{"connector = 'filesystem', path = './in//', format = 'json', follow = '1 s'", "file format='json' path='in'"},
		{"connector = 'file', path = 'file:///in', 'source.monitor-interval' = '1 s'", "file mode='monitor' path='file:///in'"},
		{"connector = 'delta', path = 's3://id:secret@bucket/t/?token=secret', version = '3'", "delta path='s3://bucket/t' version='3'"},
		{"connector = 'delta', path = 't', version = '3', follow = '1 s'", "delta path='t'"},
		{"connector = 'postgres', url = 'postgres://me:secret@db/shop?password=secret'", "postgres database='shop' table='t'"},
		{"connector = 'postgres', url = 'password=secret dbname=shop', 'table-name' = 'orders'", "postgres database='shop' table='orders'"},
		{"connector = 'postgres', url = 'postgres://db/shop?dbname=other'", "postgres database='other' table='t'"},
		{"connector = 'mysql', url = 'me:secret@tcp(db:3306)/shop?tls=true'", "mysql database='shop' table='t'"},
		{"connector = 'iceberg', catalog = 'http://lake', credential = 'id:secret', token = 'secret'", "iceberg table='t'"},
		{"connector = 'delta', catalog = 'http://unity', 'header.X-Key' = 'secret'", "delta table='t'"},
		{"connector = 'delta', path = 'p', 'read-change-feed' = '1'", "delta path='p' read-change-feed='1'"}, // as jobs have stored it
		{"connector = 'stream', 'scan.history' = 'true'", "stream scan.history='true' stream='t'"},
		{"connector = 'stream', 'scan.history' = 'ON'", "stream scan.history='true' stream='t'"},
		{"connector = 'stream', 'scan.history' = '0'", "stream stream='t'"},
		{"connector = 'mysql-cdc', 'changelog-mode' = 'UPSERT'", "mysql-cdc changelog-mode='upsert' table='t'"},
		{"connector = 'delta', catalog = 'http://unity', table = 'main.city.rides', token = 'secret'", "delta table='main.city.rides'"},
		{"connector = 'datagen', 'rows-per-second' = '5', 'fields.a.end' = '9'", "datagen fields.a.end='9'"},
		{"connector = 'print'", "print"},
	} {
		options, want := c[0], c[1]
		all, err := parse.Parse("CREATE TABLE t (a int) WITH (" + options + ")")
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := new(Session).tableIdentity(all[0].(*parse.CreateTable)); got != want {
			t.Errorf("%s: got %s, want %s", options, got, want)
		}
	}
}

func TestServerAddresses(t *testing.T) {
	for connection, want := range map[string]string{
		"a:9092, B:9092": "a:9092 b:9092",
		"postgres://me:se,cret@db:5432/shop?password=secret": "db:5432",
		"postgres://me:secret@one:1,two:2/shop":              "one:1 two:2",
		"postgres://db:1/shop?host=other":                    "other:1",
		"jdbc:mysql://db/shop":                               "db",
		"password='a secret' host=db port=5433 dbname=shop":  "db:5433",
		"password='a secret' dbname=shop":                    "",
		"me:secret@tcp(db:3306)/shop?tls=true":               "db:3306",
		"me:a secret@/shop":                                  "",
		"https://me:secret@one:9200;https://two:9200":        "one:9200 two:9200",
		"redis://:secret@[::1]:6379/2":                       "[::1]:6379",
	} {
		if got := strings.Join(serverAddresses(connection), " "); got != want {
			t.Errorf("%s has the addresses %q, want %q", connection, got, want)
		}
	}
}
