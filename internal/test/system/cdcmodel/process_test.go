//go:build integration

package cdcmodel

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	my "github.com/weirflow/weir/connector/mysql"
	pg "github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/database/pgwire"
	"github.com/weirflow/weir/internal/node/sqljob/sqlserver"
	"github.com/weirflow/weir/sdk"
	sdkrun "github.com/weirflow/weir/sdk/run"
)

// processVariable makes the test binary a Go job or a SQL server. It has the kind and its arguments, one to a line.
const processVariable = "CDC_MODEL_PROCESS"

func TestMain(m *testing.M) {
	switch args := strings.Split(os.Getenv(processVariable), "\n"); args[0] {
	case "server":
		fmt.Fprintln(os.Stderr, serve(args[1], args[2]))
		os.Exit(1)
	case "go":
		sdkrun.Main("model", func(p *sdk.Pipeline) (err error) {
			j := goJob{url: args[1], slot: args[2], extended: args[3] == "true"}
			j.chunkRows, err = strconv.Atoi(args[4])
			if args[5] == "text" {
				buildGoJob[string](p, j)
			} else {
				buildGoJob[int32](p, j)
			}
			return err
		})
	default:
		m.Run()
	}
}

func serve(dir, address string) error {
	ctx := context.Background()
	e, err := sqlserver.OpenEmbedded(ctx, dir, database.Options{Memory: 512 << 20,
		Log:     slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
		Drivers: []connector.Driver{pg.Driver(), pg.ChangeDriver(), my.Driver(), my.ChangeDriver()}})
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	return pgwire.New(pgwire.Options{Server: e.Server}).Serve(ctx, l)
}

type goJob struct {
	url, slot string
	extended  bool
	chunkRows int
}

type account[K any] struct {
	ID         K
	Grp, Code  *int32
	Balance    *int64
	Note, Body *string
}

type addedRow struct{ ID, V int32 }

type bothTables[K any] struct {
	Accounts      *account[K]
	AccountsAdded *addedRow
}

type oneTable[K any] struct{ Accounts *account[K] }

func buildGoJob[K any](p *sdk.Pipeline, j goJob) {
	if !j.extended {
		copyTable(readTables[oneTable[K]](p, j), j, copyTarget.name, func(r *oneTable[K]) *account[K] { return r.Accounts })
		return
	}
	all := readTables[bothTables[K]](p, j)
	copyTable(all, j, copyTarget.name, func(r *bothTables[K]) *account[K] { return r.Accounts })
	copyTable(all, j, addedCopy, func(r *bothTables[K]) *addedRow { return r.AccountsAdded })
}

func readTables[T any](p *sdk.Pipeline, j goJob) *sdk.Stream[sdk.Change[T]] {
	pgOptions := []pg.SourceOption{pg.Slot(j.slot)}
	var myOptions []my.SourceOption
	if j.chunkRows > 0 {
		pgOptions = append(pgOptions, pg.IncrementalSnapshot(j.chunkRows))
		myOptions = append(myOptions, my.IncrementalSnapshot(j.chunkRows))
	}
	if strings.HasPrefix(j.url, "postgres") {
		return sdk.Read(p, pg.AllChanges[T](j.url, pgOptions...), sdk.ID("changes"))
	}
	return sdk.Read(p, my.AllChanges[T](j.url, myOptions...), sdk.ID("changes"))
}

func copyTable[T, Row any](all *sdk.Stream[sdk.Change[T]], j goJob, to string, field func(*T) *Row) {
	rows := sdk.MapRows(all, func(in *T, out *Row) bool {
		row := field(in)
		if row != nil {
			*out = *row
		}
		return row != nil
	})
	if strings.HasPrefix(j.url, "postgres") {
		sdk.Write(rows, pg.ChangeSink[Row](j.url, to, pg.Key("id")), sdk.ID(to))
	} else {
		sdk.Write(rows, my.ChangeSink[Row](j.url, to, my.Key("id")), sdk.ID(to))
	}
}
