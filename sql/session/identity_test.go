package session

import (
	"testing"

	"github.com/weirflow/weir/sql/internal/parse"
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
		{"connector = 'mysql', url = 'me:secret@tcp(db:3306)/shop?tls=true'", "mysql database='shop' table='t'"},
		{"connector = 'iceberg', catalog = 'http://lake', credential = 'id:secret', token = 'secret'", "iceberg table='t'"},
		{"connector = 'datagen', 'rows-per-second' = '5', 'fields.a.end' = '9'", "datagen fields.a.end='9'"},
		{"connector = 'print'", "print"},
	} {
		options, want := c[0], c[1]
		all, err := parse.Parse("CREATE TABLE t (a int) WITH (" + options + ")")
		if err != nil {
			t.Fatal(err)
		}
		if got := new(Session).tableIdentity(all[0].(*parse.CreateTable)); got != want {
			t.Errorf("%s: got %s, want %s", options, got, want)
		}
	}
}
