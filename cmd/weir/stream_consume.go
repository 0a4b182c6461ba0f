package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/obs/display"
)

// recordRequestInterval keeps producing and consuming below the default rate limit of a token.
const recordRequestInterval = 25 * time.Millisecond

func newStreamConsumeCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "consume STREAM", Short: "Print the records of a stream", Args: streamArgs(0),
		Long: `Consume prints the value of each record on a line, up to the current end of the stream. Records are in order within
each partition. -o wide adds the partition, offset, timestamp, key and headers, and -o json prints all of them in the
form that weir stream produce --input json reads. The command joins no consumer group.

If the stream has a schema in the registry, its Avro, Protobuf and JSON Schema records are printed as JSON. --raw and
-o json print the stored bytes.

` + positionHelp,
		Example: `  weir stream consume clicks --from 1h
  weir stream consume clicks --from -10 --follow -o wide
  weir stream consume clicks --partition 2 --from 1500 --limit 1 -o json`}
	c := addClusterFlags(cmd).formats(cmd)
	from := addPositionFlags(cmd, "from", "earliest", "start at this `POSITION`")
	follow := cmd.Flags().BoolP("follow", "f", false, "wait for new records, until Ctrl-C")
	limit := cmd.Flags().Uint64P("limit", "n", 0, "exit after this `NUMBER` of records (default no limit)")
	raw := cmd.Flags().Bool("raw", false, "do not decode keys and values with their schemas")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		info, at, err := from.resolve(ctx, cl, args[0])
		if err != nil {
			return err
		}
		s := consumer{
			client: cl, warnings: cmd.ErrOrStderr(), stream: info, next: at.Items,
			follow: *follow, all: from.partition < 0, left: cmp.Or(*limit, math.MaxUint64),
		}
		if !*raw && c.format != "json" {
			if s.decoder, err = newRecordDecoder(cl, info.Name, c.format == "wide"); err != nil {
				return err
			}
		}
		return s.run(ctx, newRecordPrinter(cmd.OutOrStdout(), c.format))
	})
	return cmd
}

type consumer struct {
	client   *client.Client
	warnings io.Writer
	decoder  *recordDecoder // or nil
	// stream has the ends at which the consumer stops, unless it follows.
	stream      streams.Info
	next        []streams.Position
	follow, all bool
	left        uint64
}

// discoveryInterval is how often a consumer that follows all partitions looks for new ones.
const discoveryInterval = 5 * time.Second

func (s *consumer) pastEnd(at streams.Position) bool {
	r := s.stream.Ranges[at.Partition]
	return !s.follow && at.Offset >= r.End-r.Unstable
}

func (s *consumer) run(ctx context.Context, out *recordPrinter) error {
	var requested time.Time
	for discovered := time.Now(); ; {
		if s.next = slices.DeleteFunc(s.next, s.pastEnd); len(s.next) == 0 || s.left == 0 {
			return nil
		}
		if err := retry.Sleep(ctx, recordRequestInterval-time.Since(requested)); err != nil {
			return err
		}
		requested = time.Now()
		if err := s.fetchWithRetries(ctx, out); err != nil {
			return err
		}
		if s.follow && s.all && time.Since(discovered) >= discoveryInterval {
			discovered = time.Now()
			now, _ := s.client.Stream(ctx, s.stream.Name) // the next fetch reports a lasting error
			for p := int32(len(s.next)); p < now.Partitions; p++ {
				s.next = append(s.next, streams.Position{Partition: p})
			}
		}
	}
}

// fetchWithRetries outlasts a restart of the agent. A consumer that follows outlasts any outage.
func (s *consumer) fetchWithRetries(ctx context.Context, out *recordPrinter) error {
	const patience = 30 * time.Second
	for started, warned := time.Now(), false; ; warned = true {
		err := s.fetch(ctx, out)
		e, answered := errors.AsType[*api.Error](err)
		temporary := answered && e.Retryable || errors.Is(err, client.ErrUnreachable) || errors.Is(err, io.ErrUnexpectedEOF)
		if !temporary || !s.follow && time.Since(started) > patience {
			return err
		}
		if !warned {
			fmt.Fprintf(s.warnings, "retrying: %v\n", err)
		}
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

func (s *consumer) fetch(ctx context.Context, out *recordPrinter) error {
	fetched, err := s.client.Fetch(ctx, s.stream.Name, streams.Fetch{
		ID: s.stream.ID, From: s.next, Limit: int(min(s.left, streams.MaxRecords)), WaitMillis: int(discoveryInterval.Milliseconds()),
	})
	if err != nil {
		return err
	}
	s.next = fetched.Next
	for i := range fetched.Records {
		if r := &fetched.Records[i]; !s.pastEnd(streams.Position{Partition: *r.Partition, Offset: *r.Offset}) {
			if err := s.decoder.decode(ctx, r); err != nil && ctx.Err() != nil {
				return cmp.Or(out.Flush(), ctx.Err())
			} else if err != nil {
				fmt.Fprintf(s.warnings, "partition %d, offset %d is printed as it is stored: %s\n", *r.Partition, *r.Offset, display.Line(err.Error()))
			}
			out.print(r)
			s.left--
		}
	}
	return out.Flush()
}

// recordPrinter reports a failed write at the next Flush.
type recordPrinter struct {
	*bufio.Writer
	format   string
	terminal bool
	json     *json.Encoder
}

func newRecordPrinter(w io.Writer, format string) *recordPrinter {
	f, ok := w.(*os.File)
	p := &recordPrinter{Writer: bufio.NewWriterSize(w, 64<<10), format: format, terminal: ok && term.IsTerminal(int(f.Fd()))}
	p.json = json.NewEncoder(p.Writer)
	p.json.SetEscapeHTML(false)
	return p
}

func (p *recordPrinter) print(r *streams.Record) {
	switch {
	case p.format == "json":
		_ = p.json.Encode(r) // only the write can fail
	case p.format == "wide":
		fmt.Fprintf(p, "%d\t%d\t%s\t%s\t%s", *r.Partition, *r.Offset, time.UnixMilli(*r.Timestamp).UTC().Format("2006-01-02T15:04:05.000Z"),
			readable(r.Key, r.KeyBase64), readable(r.Value, r.ValueBase64))
		for _, h := range r.Headers {
			fmt.Fprintf(p, "\t%s=%s", readable(&h.Key, nil), readable(h.Value, h.ValueBase64))
		}
		fmt.Fprintln(p)
	case p.terminal:
		fmt.Fprintln(p, readable(r.Value, r.ValueBase64))
	default:
		fmt.Fprintf(p, "%s\n", streams.Decode(r.Value, r.ValueBase64))
	}
}

// readable quotes a key or value that has control characters or is binary, so that it cannot control a terminal.
func readable(text *string, binary []byte) string {
	switch {
	case text == nil && binary == nil:
		return "NULL"
	case text != nil && *text != "NULL" && !strings.ContainsFunc(*text, func(r rune) bool { return !strconv.IsGraphic(r) }):
		return *text
	}
	return strconv.Quote(string(streams.Decode(text, binary)))
}
