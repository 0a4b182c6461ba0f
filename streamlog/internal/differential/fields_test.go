//go:build integration

package differential

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog/batch"
)

// fields has the values of a message by their paths, such as .Topics[a].Partitions[0].ErrorCode.
type fields map[string]string

var (
	// Two Kafka clusters would also differ in these.
	ignored = []string{"UnknownTags", "ErrorMessage", "Port", "ClusterID", "TopicID", "StartTimestamp"}
	// A broker chooses these, so they are numbered in the order of their first appearance.
	chosen = []string{"ProducerID", "MemberID", "LeaderID", "SessionID"}
	// These identify the elements of an array, whose order has no meaning.
	keys = []string{"Topic", "Partition", "Group", "Name", "ResourceName", "MemberID", "TransactionalID", "ProducerID"}
)

func (c *client) flatten(message any) fields {
	all := fields{}
	c.addFields(all, "", reflect.ValueOf(message).Elem())
	return all
}

// addFields adds a struct. With an error, its other fields have no meaning.
func (c *client) addFields(to fields, path string, v reflect.Value) {
	code := v.FieldByName("ErrorCode")
	for i := range v.NumField() {
		name := v.Type().Field(i).Name
		switch f := reflect.Indirect(v.Field(i)); {
		case slices.Contains(ignored, name), code.IsValid() && code.Int() != 0 && name != "ErrorCode":
		case path != "" && slices.Contains(keys, name): // It is in the path.
		case strings.HasSuffix(path, "[__consumer_offsets]"):
			to[path+".Topic"] = "__consumer_offsets"
		case name == "AbortedTransactions":
			to[path+"."+name] = c.formatAborted(v.Interface().(kmsg.FetchResponseTopicPartition))
		case f.Kind() == reflect.Struct:
			c.addFields(to, path+"."+name, f)
		case f.Kind() == reflect.Slice && f.Type().Elem().Kind() == reflect.Struct:
			for _, element := range f.Seq2() {
				c.addFields(to, fmt.Sprint(path, ".", name, c.keyOf(element)), element)
			}
		default:
			to[path+"."+name] = c.format(name, f)
		}
	}
}

func (c *client) keyOf(element reflect.Value) (parts []string) {
	for _, name := range keys {
		if f := element.FieldByName(name); f.IsValid() {
			parts = append(parts, c.format(name, reflect.Indirect(f)))
		}
	}
	return parts
}

func (c *client) format(name string, v reflect.Value) string {
	switch {
	case !v.IsValid():
		return "null"
	case name == "ErrorCode" && v.Int() == 0:
		return "NONE"
	case name == "ErrorCode":
		return kerr.TypedErrorForCode(int16(v.Int())).Message
	case name == "RecordBatches":
		return c.formatBatches(v.Bytes())
	case name == "Records":
		return fmt.Sprint(v.Len(), " bytes of ", batch.ProducerOf(v.Bytes()))
	case v.Kind() == reflect.String && v.Len() == 0:
		return "empty"
	case slices.Contains(chosen, name) && (name != "SessionID" || !v.IsZero()):
		return c.number(v.Interface())
	case name == "Partitions":
		return fmt.Sprint(slices.Sorted(slices.Values(v.Interface().([]int32))))
	}
	return strings.ReplaceAll(fmt.Sprint(v), c.name, "NAME")
}

func (c *client) number(id any) string {
	if fmt.Sprint(id) == "-1" {
		return "-1"
	}
	if c.numbers[id] == 0 {
		c.numbers[id] = len(c.numbers) + 1
	}
	return fmt.Sprint("#", c.numbers[id])
}

// formatAborted omits the transactions that begin after the returned batches, which Kafka may list too.
func (c *client) formatAborted(p kmsg.FetchResponseTopicPartition) string {
	var end int64
	for b, rest, err := batch.Cut(p.RecordBatches); err == nil; b, rest, err = batch.Cut(rest) {
		end = b.End()
	}
	var all []string
	for _, a := range p.AbortedTransactions {
		if a.FirstOffset < end {
			all = append(all, fmt.Sprint(c.number(a.ProducerID), " from ", a.FirstOffset))
		}
	}
	return fmt.Sprint(all)
}

// formatBatches ignores an incomplete batch at the end, as clients do.
func (c *client) formatBatches(data []byte) string {
	var all []string
	for b, rest, err := batch.Cut(data); err == nil; b, rest, err = batch.Cut(rest) {
		p := b.Producer()
		text := fmt.Sprintf("%d-%d by %s/%d/%d txn=%t", b.Offset(), b.End(), c.number(p.ID), p.Epoch, p.Sequence, b.Transactional())
		if b.Control() {
			const markerType = 69 // the last byte of the record's key
			text += fmt.Sprint(" commit=", b[markerType])
		}
		all = append(all, text+fmt.Sprint(c.recordsOf(b)))
	}
	return fmt.Sprint(all)
}

func (c *client) recordsOf(b batch.Batch) (all []string) {
	c.must(new(batch.Decoder).Records(b, func(r batch.Record) {
		all = append(all, fmt.Sprintf("%s=%s %d %d", r.Key, r.Value, r.Offset, r.Timestamp-firstTimestamp))
	}))
	return all
}
