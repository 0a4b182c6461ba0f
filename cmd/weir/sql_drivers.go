package main

import (
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/console"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/connector/hive"
	"github.com/weirflow/weir/connector/hudi"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/connector/kafka"
	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/connector/opensearch"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/connector/redis"
	"github.com/weirflow/weir/connector/stream"
)

// sqlDrivers returns the connectors that SQL tables may use, in addition to files. streams is nil in an executor,
// which must not use the contexts of its agent's user.
func sqlDrivers(streams func() (stream.Connection, error)) []connector.Driver {
	return []connector.Driver{stream.Driver(streams), stream.UpsertDriver(streams), kafka.Driver(), kafka.UpsertDriver(), iceberg.Driver(), delta.Driver(),
		hive.Driver(), hudi.Driver(), postgres.Driver(), postgres.ChangeDriver(), mysql.Driver(), mysql.ChangeDriver(),
		redis.Driver(), opensearch.Driver(), datagen.Driver(), console.Driver(), blackhole.Driver()}
}
