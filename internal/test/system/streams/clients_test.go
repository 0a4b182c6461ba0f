//go:build integration

package streams

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/internal/test/kit/scrape"
	"github.com/weirflow/weir/web/token"
)

func (a *agent) installed(name string) string {
	dir := os.Getenv("WEIR_KAFKA_CLIENTS")
	if dir == "" {
		a.t.Fatal("WEIR_KAFKA_CLIENTS is not set; run make integration")
	}
	return filepath.Join(dir, name)
}

// java runs one of Kafka's command-line tools.
func (a *agent) java(input, class, args string) string {
	a.t.Helper()
	return a.run(input, "java", append([]string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"-cp", a.installed("lib/*"), "org.apache.kafka.tools." + class, "--bootstrap-server", a.kafka}, strings.Fields(args)...)...)
}

func TestJava(t *testing.T) {
	a := start(t, false)
	a.java("", "TopicCommand", "--create --topic t --partitions 1 --config retention.ms=3600000")
	a.contains(a.java("", "TopicCommand", "--describe"), "PartitionCount: 1", "retention.ms=3600000", "Leader: 1")
	for _, codec := range []string{"gzip", "snappy", "lz4", "zstd"} {
		a.java(codec+"\n", "ConsoleProducer", "--topic t --compression-codec "+codec)
	}
	a.contains(a.java("", "consumer.ConsoleConsumer", "--topic t --group g --from-beginning --max-messages 4"), "gzip snappy lz4 zstd")
	a.java("", "consumer.group.ConsumerGroupCommand", "--group g --topic t --reset-offsets --shift-by -3 --execute")
	a.contains(a.java("", "consumer.group.ConsumerGroupCommand", "--describe --all-groups"), "g t 0 1 4 3")
	for metric, want := range map[string]float64{"weir_stream_group_lag_records": 3, "weir_stream_records_total": 4} {
		if got, err := scrape.Sum(a.Nodes()[0].HTTP, metric, `stream="t"`); got != want {
			t.Errorf("%s is %v (%v), want %v", metric, got, err, want)
		}
	}
	a.contains(a.java("", "VerifiableProducer", "--topic v --max-messages 2000 --acks -1"), `"sent":2000,"acked":2000`)
	consumed := a.java("", "VerifiableConsumer", "--topic v --group-id v --group-protocol classic --max-messages 2000 --verbose")
	if n := strings.Count(consumed, `"record_data"`); n != 2000 || strings.Contains(consumed, `"success":false`) {
		t.Errorf("the verifiable consumer read %d records, or a commit failed", n)
	}
}

func TestPython(t *testing.T) {
	a := start(t, false)
	a.contains(a.run("", a.installed("venv/bin/python"), "testdata/clients.py", a.kafka), "librdkafka passed", "kafka-python passed")
}

// The example of the guide: kcat produces, and SQL writes and reads through the Kafka connector.
func TestKcatAndSQL(t *testing.T) {
	a := start(t, false)
	a.run(`{"page": "/home"}`+"\n"+`{"page": "/cart"}`+"\n"+`{"page": "/home"}`+"\n", "kcat", "-b", a.kafka, "-P", "-t", "clicks")
	table := fmt.Sprintf(`CREATE TABLE clicks (page text) WITH (connector = 'kafka', topic = 'clicks', brokers = '%s',
		'scan.startup.mode' = 'earliest-offset', 'scan.bounded.mode' = 'latest-offset', 'sink.delivery-guarantee' = 'at-least-once');`, a.kafka)
	a.run("", a.weir, "sql", "-e", table+"INSERT INTO clicks VALUES ('/home')")
	query := table + "SELECT page, count(*) FROM clicks GROUP BY page ORDER BY page"
	a.contains(a.run("", a.weir, "sql", "-o", "csv", "-e", query), "/cart,1 /home,3")
	if out := a.run("", "kcat", "-b", a.kafka, "-G", "g", "-X", "auto.offset.reset=earliest", "-e", "clicks"); strings.Count(out, "page") != 4 {
		t.Errorf("kcat read %q", out)
	}
}

func TestTLSAndTokens(t *testing.T) {
	a := start(t, true)
	read := func(path string) string {
		data, err := os.ReadFile(path)
		a.must(err)
		return string(data)
	}
	pki, dir := a.Files("user"), t.TempDir()
	kcat := func(password, args string) []string {
		return strings.Fields(fmt.Sprintf("-b %s -m 30 -X security.protocol=SASL_SSL -X sasl.mechanism=PLAIN -X sasl.username=user -X sasl.password=%s "+
			"-X ssl.ca.location=%s -X ssl.certificate.location=%s -X ssl.key.location=%s %s", a.kafka, password, pki.CA, pki.Cert, pki.Key, args))
	}
	limited := a.run("", a.weir, "token", "create", "billing", "--file", filepath.Join(a.Dir(), "tokens.json"),
		"--grant", "consume:orders", "--grant", "group:billing*")
	reloaded := time.After(time.Second)
	a.run("first\n", "kcat", kcat(read(a.TokenFile(token.Submit)), "-P -t orders")...)
	<-reloaded

	keystore, properties := filepath.Join(dir, "keystore.pem"), filepath.Join(dir, "client.properties")
	a.must(os.WriteFile(keystore, []byte(read(pki.Key)+read(pki.Cert)), 0o600))
	a.must(os.WriteFile(properties, fmt.Appendf(nil, `security.protocol=SASL_SSL
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="billing" password="%s";
ssl.truststore.type=PEM
ssl.truststore.location=%s
ssl.keystore.type=PEM
ssl.keystore.location=%s
`, strings.TrimSpace(limited), pki.CA, keystore), 0o600))
	a.contains(a.java("", "consumer.ConsoleConsumer", "--topic orders --group billing-1 --from-beginning --max-messages 1 --command-config "+properties), "first")

	for _, args := range [][]string{kcat(limited, "-P -t orders"), kcat(read(a.TokenFile(token.Read)), "-C -e -t orders")} {
		stdout, stderr, err := a.try("second\n", "kcat", args...)
		a.contains(stderr, "Broker: Topic auth")
		if err == nil || stdout != "" {
			t.Errorf("a token without the permission got %q, error %v", stdout, err)
		}
	}
	audit, err := a.Run(a.ctx, "audit", "log", "-o", "json")
	a.must(err)
	a.contains(audit, "kafkaMetadata", "kafkaProduce", "forbidden")
}

// TestJavaConfigs lists settings and quotas with kafka-configs.sh, which needs other requests than those that change them.
func TestJavaConfigs(t *testing.T) {
	t.Parallel()
	a := start(t, false)
	a.java("", "ConfigCommand", "--alter --entity-type groups --entity-name idle --add-config share.auto.offset.reset=earliest")
	a.contains(a.java("", "ConfigCommand", "--describe --entity-type groups"), "group idle are: share.auto.offset.reset=earliest")
	a.java("", "ConfigCommand", "--alter --entity-type users --entity-name billing --add-config producer_byte_rate=1000")
	for _, users := range []string{"", " --entity-name billing"} {
		a.contains(a.java("", "ConfigCommand", "--describe --entity-type users"+users), "'billing' are producer_byte_rate=1000")
	}
}
