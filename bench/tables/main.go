// Command tables measures the connectors of lake tables and PostgreSQL for bench/report, and prints a line of JSON as `weir bench -o json` does.
//
//	tables write-trips ROWS FOLDER          make a table of Iceberg
//	tables write-snapshots COUNT FOLDER     make one with so many snapshots
//	tables scan|scan-files FOLDER           read all of a table: by its metadata, or as Parquet files
//	tables commit FOLDER                    append a row to a table, ten times
//	tables write-deleted ROWS FOLDER        make a Delta Lake table in which deletion vectors delete every tenth row
//	tables scan-delta|scan-orc FOLDER       read all of that table, or of ORC files with the same columns
//	tables scan-nested FOLDER               decode all columns of ORC files, and add up the first one
//	tables snapshot|copy ROWS URL           read a table of PostgreSQL: by the connector, or by psql
//	tables log|recvlogical ROWS URL         read so many updates from its log: by the connector, or by pg_recvlogical
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"

	"github.com/weirflow/weir/bench"
)

// A job measures something at a place; some have a size.
type job func(ctx context.Context, size int64, place string) (bench.Result, error)

var jobs = map[string]job{
	"write-trips": writeTrips, "write-snapshots": writeSnapshots, "scan": scan, "scan-files": scanFiles, "commit": commit,
	"write-deleted": writeDeleted, "scan-delta": scanDelta, "scan-orc": scanORC, "scan-nested": scanNested,
	"snapshot": onServer(snapshot), "copy": onServer(copyOut), "log": onServer(follow), "recvlogical": onServer(receive),
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	r, err := measure(ctx, os.Args[1:])
	stop()
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(r)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "tables:", err)
		os.Exit(1)
	}
}

func measure(ctx context.Context, args []string) (r bench.Result, err error) {
	if len(args) < 2 || len(args) > 3 || jobs[args[0]] == nil {
		return r, errors.New("say what to measure, and where: see go doc ./bench/tables")
	}
	var size int64
	if len(args) == 3 {
		if size, err = strconv.ParseInt(args[1], 10, 64); err != nil {
			return r, fmt.Errorf("the size %q is no number", args[1])
		}
	}
	r, err = jobs[args[0]](ctx, size, args[len(args)-1])
	r.Case = args[0]
	return r, err
}
