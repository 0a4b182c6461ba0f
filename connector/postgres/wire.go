package postgres

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// feed is a connection on which the server sends on and on: the rows of a query, or its log.
type feed struct {
	*pgconn.PgConn
	wal *walConn // nil unless it is a replication connection
	row [][]byte // the values of the last row
}

// atOnce is how much is taken from the network at once.
const atOnce = 128 << 10

// dial makes a connection of the kind. replication is "database" for one that can read the log.
func (s *source) dial(ctx context.Context, replication string) (*feed, error) {
	f := &feed{}
	config := s.config.Config.Copy()
	config.RuntimeParams["application_name"] = "weir source"
	config.RuntimeParams["client_encoding"] = "UTF8"
	if replication != "" {
		config.RuntimeParams["replication"] = replication
		dial := config.DialFunc
		config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
			socket, err := dial(ctx, network, address)
			if err != nil || f.PgConn != nil { // pgx also dials to cancel a request.
				return socket, err
			}
			f.wal = &walConn{Conn: socket}
			return f.wal, nil
		}
	}
	config.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
		return pgproto3.NewFrontend(bufio.NewReaderSize(r, atOnce), w)
	}
	within, cancel := context.WithTimeout(ctx, connectWait)
	defer cancel()
	conn, err := pgconn.ConnectConfig(within, config)
	if err != nil {
		return nil, s.failure("connecting", err)
	}
	f.PgConn = conn
	return f, nil
}

// do runs statements of which the first row's values are wanted, if any.
func (f *feed) do(ctx context.Context, sql string) ([]string, error) {
	results, err := f.Exec(ctx, sql).ReadAll()
	if err != nil {
		return nil, err
	}
	var values []string
	for _, r := range results {
		if len(r.Rows) > 0 {
			for _, v := range r.Rows[0] {
				values = append(values, string(v))
			}
		}
	}
	return values, nil
}

// start sends a statement whose answer is data, and waits until that begins.
func (f *feed) start(ctx context.Context, sql string) error {
	defer f.within(ctx)()
	f.Frontend().SendQuery(&pgproto3.Query{String: sql})
	if err := f.Frontend().Flush(); err != nil {
		return err
	}
	for {
		msg, err := f.ReceiveMessage(context.Background())
		if err != nil {
			return err
		}
		switch msg := msg.(type) {
		case *pgproto3.CopyBothResponse:
			return nil
		case *pgproto3.ErrorResponse:
			return pgconn.ErrorResponseToPgError(msg)
		case *pgproto3.NoticeResponse, *pgproto3.ParameterStatus:
		default:
			return fmt.Errorf("the server responded with %T", msg)
		}
	}
}

// query sends a query with parameters in text format. nextRow returns its rows.
func (f *feed) query(ctx context.Context, sql string, parameters [][]byte, binary bool) error {
	var formats []int16
	if binary {
		formats = []int16{pgproto3.BinaryFormat}
	}
	defer f.within(ctx)()
	to := f.Frontend()
	to.SendParse(&pgproto3.Parse{Query: sql})
	to.SendBind(&pgproto3.Bind{Parameters: parameters, ResultFormatCodes: formats})
	to.SendExecute(&pgproto3.Execute{})
	to.SendSync(&pgproto3.Sync{})
	return to.Flush()
}

// receive is the next piece of data, io.EOF behind the last one. It may be used until the next call. For the row of
// a query it sets f.row, and returns nil.
func (f *feed) receive() ([]byte, error) {
	for {
		msg, err := f.ReceiveMessage(context.Background())
		if err != nil {
			return nil, err
		}
		switch msg := msg.(type) {
		case *pgproto3.CopyData:
			return msg.Data, nil
		case *pgproto3.DataRow:
			f.row = msg.Values
			return nil, nil
		case *pgproto3.ErrorResponse:
			return nil, pgconn.ErrorResponseToPgError(msg)
		case *pgproto3.ReadyForQuery:
			return nil, io.EOF
		}
	}
}

// nextRow is the [cdc.Lane] of a query.
func (f *feed) nextRow() ([][]byte, error) {
	if _, err := f.receive(); err != nil {
		return nil, err
	}
	return f.row, nil
}

// within ends what the connection waits for when ctx ends. pgx would do so for each message, by a goroutine. What it returns ends that.
func (f *feed) within(ctx context.Context) func() {
	stop := context.AfterFunc(ctx, func() { _ = f.Conn().SetDeadline(time.Unix(1, 0)) })
	return func() { stop() }
}

// close ends the connection without a word: the server may be sending.
func (f *feed) close() error {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := f.Close(ctx); err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}
