package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/base/size"
)

func newStreamProduceCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "produce STREAM [FILE]", Short: "Append the lines of a file or of standard input to a stream", Args: streamArgs(1),
		Long: `Produce appends a record for each line of UTF-8 text, and skips empty lines. A key chooses the partition as in
Kafka's Java client. The command exits when all records are durable. After an error, it says which lines are stored.

If the registry has a schema under the subject STREAM-value, each value is JSON, which is checked and encoded with the latest
version of that schema. The same applies to keys and STREAM-key. --raw stores the text as it is.

With --input json, each line is a record as weir stream consume -o json prints it, with its key, value, headers,
timestamp_ms and partition. That form can also hold binary data and null values.`,
		Example: `  echo '{"page": "/home"}' | weir stream produce clicks
  weir stream produce orders orders.txt --key-separator :
  weir stream produce copy records.jsonl --input json`}
	c := addClusterFlags(cmd)
	var format recordFormat
	cmd.Flags().StringVar(&format.input, "input", "text", "`FORMAT` of a line: text for a value, or json for a whole record")
	cmd.Flags().StringVar(&format.separator, "key-separator", "", "the `TEXT` between the key and the value of a line; \\t is a tab (default no keys)")
	cmd.Flags().Int32Var(&format.partition, "partition", -1, "write all records to the partition with this `NUMBER`")
	cmd.Flags().BoolVar(&format.repartition, "repartition", false, "ignore the partitions in the input, and choose them by key")
	raw := cmd.Flags().Bool("raw", false, "do not encode keys and values with the stream's schemas")
	message := cmd.Flags().String("message", "", "`NAME` of the values' Protobuf message, if the schema has several")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		if err := oneOf("--input", format.input, "text", "json"); err != nil {
			return err
		}
		if format.separator = strings.ReplaceAll(format.separator, `\t`, "\t"); format.separator != "" && format.input == "json" {
			return misuse("--key-separator cannot be combined with --input json")
		}
		in, err := openInput(cmd, append(args, "-")[1])
		if err != nil {
			return err
		}
		defer in.Close()
		info, err := cl.PartialStream(ctx, args[0])
		if err != nil {
			return err
		}
		if err := checkPartition(format.partition, info); err != nil {
			return err
		}
		format.partitions = info.Partitions
		if !*raw {
			if format.encoder, err = newRecordEncoder(ctx, cl, info.Name, *message); err != nil {
				return fmt.Errorf("%w (--raw stores the lines without a schema)", err)
			}
		}
		p := producer{client: cl, stream: info, format: format}
		err = p.run(ctx, in)
		fmt.Fprintf(cmd.ErrOrStderr(), "stream %q: %s\n", info.Name, p.summary(err != nil))
		return err
	})
	return cmd
}

// openInput opens a file, or standard input for "-".
func openInput(cmd *cobra.Command, name string) (io.ReadCloser, error) {
	if name == "-" {
		return io.NopCloser(cmd.InOrStdin()), nil
	}
	return os.Open(name)
}

// recordFormat converts lines to records.
type recordFormat struct {
	input, separator string
	// partition is -1, or that of all records. partitions is their number in the stream.
	partition, partitions int32
	repartition           bool
	encoder               recordEncoder
}

func (f recordFormat) parse(line []byte) (r streams.Record, err error) {
	switch {
	case !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0:
		return r, errors.New("the encoding is not UTF-8; convert UTF-16 or Latin-1 with iconv, or use --input json for binary data")
	case bytes.IndexByte(line, '\r') >= 0:
		return r, errors.New("a carriage return is inside the line; end lines with LF or CRLF, or use --input json")
	case f.input == "json":
		if r, err = parseJSONRecord(line); err != nil {
			return r, fmt.Errorf("%w; expected a record such as %s. To store each line as a value, omit --input json", err, exampleRecord)
		}
	case f.separator != "":
		key, value, ok := strings.Cut(string(line), f.separator)
		if !ok {
			return r, fmt.Errorf("the key separator %q is missing", f.separator)
		}
		r.Key, r.Value = &key, &value
	default:
		r.Value = new(string(line))
	}
	switch {
	case f.partition >= 0:
		r.Partition = new(f.partition)
	case f.repartition:
		r.Partition = nil
	case r.Partition != nil && (*r.Partition < 0 || *r.Partition >= f.partitions):
		return r, fmt.Errorf("the stream has no partition %d; add --repartition to choose partitions by key", *r.Partition)
	}
	if err := r.Validate(); err != nil {
		return r, err
	}
	err = f.encoder.encode(&r)
	return r, err
}

const exampleRecord = `{"key": "k", "value": "text", "timestamp_ms": 0, "partition": 0, "headers": [{"key": "h", "value": "v"}]}`

func parseJSONRecord(line []byte) (r streams.Record, err error) {
	if line = bytes.TrimSpace(line); !bytes.HasPrefix(line, []byte("{")) {
		return r, errors.New("it is not a JSON object")
	}
	d := json.NewDecoder(bytes.NewReader(line))
	d.DisallowUnknownFields()
	err = d.Decode(&r)
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return r, fmt.Errorf("the field %q cannot be a JSON %s", e.Field, e.Value)
	}
	if err == nil && d.InputOffset() < int64(len(line)) {
		err = errors.New("text follows the record")
	}
	return r, err
}

// produceBytes is the size of the lines of a request. JSON may expand a byte to six.
const produceBytes = streams.MaxProduceBytes / 8

// producer sends lines in order, in one request at a time.
type producer struct {
	client *client.Client
	stream streams.Info
	format recordFormat

	// pending holds the records of the lines after storedLine, up to line.
	pending                  []streams.Record
	bytes, elements          int
	line, storedLine, stored int
	sent                     time.Time
	// uncertain means that the pending records may or may not have been stored.
	uncertain bool
}

func (p *producer) pendingLines() string {
	if p.line == p.storedLine+1 {
		return fmt.Sprintf("line %d", p.line)
	}
	return fmt.Sprintf("lines %d to %d", p.storedLine+1, p.line)
}

func (p *producer) summary(failed bool) string {
	text := fmt.Sprintf("records stored: %d", p.stored)
	if failed && p.storedLine > 0 {
		text += fmt.Sprintf(", up to line %d", p.storedLine)
	}
	if empty := p.storedLine - p.stored; empty > 0 {
		text += fmt.Sprintf("; empty lines skipped: %d", empty)
	}
	if p.uncertain {
		text += fmt.Sprintf("; the request with %s may or may not be stored, so check before you resend it", p.pendingLines())
	}
	return text
}

// scanWholeLines is a split function whose tokens hold all complete lines that have arrived.
func scanWholeLines(data []byte, atEOF bool) (int, []byte, error) {
	n := bytes.LastIndexByte(data, '\n') + 1
	if atEOF {
		n = len(data)
	}
	if n == 0 {
		return 0, nil, nil
	}
	return n, data[:n], nil
}

// run reads in a goroutine, so that the lines of a slow writer are sent without waiting for more.
func (p *producer) run(ctx context.Context, in io.Reader) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	scanner := bufio.NewScanner(in)
	chunks := make(chan []byte, 4)
	scanner.Buffer(make([]byte, 256<<10), streams.MaxProduceBytes)
	scanner.Split(scanWholeLines)
	go func() {
		defer close(chunks)
		for scanner.Scan() && scanner.Err() == nil { // after an error, the token is an incomplete line
			select {
			case chunks <- bytes.Clone(scanner.Bytes()):
			case <-ctx.Done():
				return
			}
		}
	}()
	for {
		var due <-chan time.Time
		if len(p.pending) > 0 && len(chunks) == 0 {
			due = time.After(max(time.Millisecond, recordRequestInterval-time.Since(p.sent)))
		}
		var err error
		select {
		case chunk, more := <-chunks:
			if !more {
				return p.finish(ctx, scanner.Err())
			}
			err = p.add(ctx, chunk)
		case <-due:
			err = p.flush(ctx)
		case <-ctx.Done():
			err = ctx.Err()
		}
		if err != nil {
			return err
		}
	}
}

func (p *producer) add(ctx context.Context, chunk []byte) error {
	for line := range bytes.Lines(chunk) {
		if p.line == 0 {
			line = bytes.TrimPrefix(line, []byte("\uFEFF"))
		}
		if line = bytes.TrimRight(line, "\r\n"); len(line) == 0 {
			p.line++
			continue
		}
		r, err := p.format.parse(line)
		if err != nil {
			return p.finish(ctx, err)
		}
		length := max(len(line), len(r.KeyBase64)+len(r.ValueBase64)) // The defaults of a schema may exceed the line.
		if p.bytes+length > produceBytes || p.elements+1+len(r.Headers) > streams.MaxRecords {
			if err := p.flush(ctx); err != nil {
				return err
			}
		}
		p.pending = append(p.pending, r)
		p.bytes += length
		p.elements = p.elements + 1 + len(r.Headers)
		p.line++
	}
	return nil
}

// finish stores the lines before the end of the input, or before the line that has a fault.
func (p *producer) finish(ctx context.Context, fault error) error {
	if err := p.flush(ctx); err != nil || fault == nil {
		return cmp.Or(err, ctx.Err())
	}
	if errors.Is(fault, bufio.ErrTooLong) {
		fault = fmt.Errorf("it is longer than %s; use a Kafka client for such records", size.Format(streams.MaxProduceBytes))
	}
	return fmt.Errorf("line %d: %w", p.line+1, fault)
}

func (p *producer) flush(ctx context.Context) error {
	if len(p.pending) > 0 {
		if err := retry.Sleep(ctx, recordRequestInterval-time.Since(p.sent)); err != nil {
			return err
		}
		p.sent = time.Now()
		if _, err := p.client.Produce(ctx, p.stream.Name, streams.Produce{ID: p.stream.ID, Records: p.pending}); err != nil {
			e, answered := errors.AsType[*api.Error](err)
			p.uncertain = !answered || !e.Retryable && e.Code.Status() >= 500
			if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" { // nothing was sent
				p.uncertain = false
			}
			return fmt.Errorf("%s: %w", p.pendingLines(), err)
		}
	}
	p.storedLine, p.stored = p.line, p.stored+len(p.pending)
	p.pending = p.pending[:0]
	p.bytes = 0
	p.elements = 0
	return nil
}
