//go:build unix

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

const weirBinary = "bin/weir"

// consumer replicates the source to a target.
type consumer struct {
	// name is also that of its replication slot.
	name   string
	target target
	// start begins with a snapshot the first time, and resumes after stop.
	start, stop func() error
	// process is nil for a subscription, which runs in the target server.
	process *process
}

func (c *consumer) cpu() float64 {
	if c.process == nil || c.process.stopping.Load() {
		return 0
	}
	return cpuOf(c.process.Process.Pid)
}

// weir replicates to the target that has the options.
func (r *rig) weir(name string, to target, options string, flags ...string) *consumer {
	c := &consumer{name: name, target: to}
	statement := fmt.Sprintf("REPLICATE ALL TABLES FROM (connector = 'postgres', url = '%s', slot = '%s') TO (%s)", r.source.url, name, options)
	c.start = func() (err error) {
		c.process, err = r.spawn(name, append([]string{weirBinary, "sql", "-e", statement, "--state", filepath.Join(r.dir, name)}, flags...)...)
		return err
	}
	c.stop = func() error {
		c.process.stop(syscall.SIGINT)
		if c.process.ProcessState.ExitCode() != 128+int(syscall.SIGINT) {
			return fmt.Errorf("stopping %s: %s", name, c.process.ProcessState)
		}
		return nil
	}
	return c
}

func (r *rig) weirToPostgres() (*consumer, error) {
	to, err := r.newTarget("weir")
	if err != nil {
		return nil, err
	}
	return r.weir("weir_postgres", to, "connector = 'postgres', url = '"+to.url+"'"), nil
}

func (r *rig) weirToKafka(b broker) *consumer {
	return r.weir("weir_kafka", &topics{r, b, "", map[string]*topic{}},
		"connector = 'kafka', brokers = '"+b.address+"', 'properties.compression.type' = 'none'")
}

func (r *rig) weirToIceberg(name string, flags ...string) *consumer {
	options := "connector = 'iceberg', path = '" + filepath.Join(r.dir, name+".lake") + "'"
	return r.weir(name, lake{r, options}, options, append(flags, "--checkpoint-interval", "10s")...)
}

func (r *rig) subscription(w workload) (*consumer, error) {
	to, err := r.newTarget("subscriber")
	if err != nil {
		return nil, err
	}
	return &consumer{name: "subscription", target: to,
			start: func() error { return to.exec("ALTER SUBSCRIPTION subscription ENABLE") },
			stop: func() error {
				return inTurn(func() error {
					return r.await("the subscription's tables", 100*time.Millisecond, func() (bool, error) {
						return to.holds("bool_and(srsubstate = 'r') FROM pg_subscription_rel")
					})
				}, func() error { return to.exec("ALTER SUBSCRIPTION subscription DISABLE") })
			},
		}, inTurn(
			func() error { return r.source.exec("CREATE PUBLICATION subscription FOR ALL TABLES") },
			func() error { return to.exec(w.schema...) },
			func() error {
				return to.exec(markersSchema, "CREATE SUBSCRIPTION subscription CONNECTION '"+r.source.url+"' PUBLICATION subscription WITH (enabled = false)")
			})
}

// debezium starts Kafka Connect, which keeps running while its connector is stopped.
func (r *rig) debezium(b broker) (_ *consumer, err error) {
	r.Versions["Debezium"] = "3.7.1"
	address := fmt.Sprint("http://127.0.0.1:", r.port)
	file := filepath.Join(r.dir, "connect.properties")
	if err := os.WriteFile(file, []byte(strings.Join([]string{
		"bootstrap.servers=" + b.address, "listeners=" + address, "plugin.discovery=service_load",
		"key.converter=org.apache.kafka.connect.json.JsonConverter", "key.converter.schemas.enable=false",
		"value.converter=org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable=false",
		"offset.storage.file.filename=" + filepath.Join(r.dir, "connect.offsets"), "offset.flush.interval.ms=1000",
		"producer.batch.size=1000000", "producer.linger.ms=50",
	}, "\n")), 0o644); err != nil {
		return nil, err
	}
	source := r.source.conn.Config()
	config, err := json.Marshal(map[string]any{"name": "debezium", "initial_state": "STOPPED", "config": map[string]string{
		"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput", "slot.name": "debezium",
		"database.hostname": source.Host, "database.port": fmt.Sprint(source.Port), "database.dbname": source.Database,
		"database.user": source.User, "database.password": source.Password,
		"topic.prefix": "debezium", "topic.creation.default.partitions": "1", "topic.creation.default.replication.factor": "1",
		"transforms": "unwrap", "transforms.unwrap.type": "io.debezium.transforms.ExtractNewRecordState",
		// The defaults are slower. The headers identify the connector in each message.
		"max.batch.size": "8192", "max.queue.size": "32768", "poll.interval.ms": "50", "extended.headers.enabled": "false",
	}})
	if err != nil {
		return nil, err
	}
	call := func(method, path string, body []byte) error {
		request, err := http.NewRequestWithContext(r.ctx, method, address+path, bytes.NewReader(body))
		if err != nil {
			return err
		}
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		if err == nil && response.StatusCode >= 300 {
			err = fmt.Errorf("%s %s: %s", method, path, text)
		}
		return err
	}
	c := &consumer{name: "debezium", target: &topics{r, b, "debezium.public.", map[string]*topic{}},
		start: func() error { return call("PUT", "/connectors/debezium/resume", nil) },
		stop:  func() error { return call("PUT", "/connectors/debezium/stop", nil) }}
	if c.process, err = r.spawn(c.name, "bench/peers/debezium/run", file); err != nil {
		return nil, err
	}
	if err := r.await("Kafka Connect", time.Second, func() (bool, error) { return true, call("GET", "/health", nil) }); err != nil {
		return nil, err
	}
	return c, call("POST", "/connectors", config)
}
