package streamlog

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Config holds the settings of a stream that were set explicitly, by the names of Kafka's topic configuration.
type Config map[string]string

// Setting describes one key of a [Config].
type Setting struct {
	Name, Default, About string
	// Values lists the valid values. If it is empty, the value is an integer from Min to Max.
	Values   []string
	Min, Max int64
	// Ratio means that the value is instead a number from 0 to 1.
	Ratio bool
	// Text means that the value is instead any string of up to Max bytes.
	Text bool
}

// The settings that Kafka does not have.
const (
	// IcebergLocation is the directory of the table to which a stream is exported, and IcebergInterval the time between commits.
	IcebergLocation = "iceberg.location"
	IcebergInterval = "iceberg.commit.interval.ms"
	// MirrorSource identifies the topic that a stream mirrors.
	MirrorSource = "mirror.source"
)

const (
	sharedFiles = "Affects only how soon compaction includes the latest records, because partitions share their files."
	alwaysSyncs = "Has no effect: every write is synced before it is acknowledged."
)

var booleans = []string{"false", "true"}

// Settings lists the keys of a [Config]. Stored streams depend on the defaults, which therefore must not change.
var Settings = []Setting{
	{Name: "cleanup.policy", Default: "delete", Values: []string{"delete", "compact", "compact,delete", "delete,compact"},
		About: "With delete, retention removes the oldest records. With compact, a record is removed once a later one has the same key."},
	{Name: "compression.type", Default: "producer", Values: []string{"producer"}, About: "Batches keep the compression that the producer chose."},
	{Name: "confluent.key.schema.validation", Default: "false", Values: booleans, About: "Whether each key must match a schema of the subject STREAM-key."},
	{Name: "confluent.value.schema.validation", Default: "false", Values: booleans, About: "Whether each value must match a schema of the subject STREAM-value."},
	{Name: "delete.retention.ms", Default: "86400000", Max: math.MaxInt64, About: "How long a tombstone is retained after it was first compacted."},
	{Name: "flush.messages", Default: "1", Min: 1, Max: math.MaxInt64, About: alwaysSyncs},
	{Name: "flush.ms", Default: "0", Max: math.MaxInt64, About: alwaysSyncs},
	{Name: IcebergInterval, Default: "60000", Min: 1000, Max: 86_400_000, About: "The time between two commits to the Iceberg table."},
	{Name: IcebergLocation, Text: true, Max: 1024, About: "The absolute path or the URL of the Iceberg table to which the records are exported."},
	{Name: "max.compaction.lag.ms", Default: "9223372036854775807", Min: 1, Max: math.MaxInt64, About: "The age of a record at which compaction is due."},
	{Name: "max.message.bytes", Default: "1048588", Max: MaxBatch, About: "The maximum size of a batch after compression."},
	{Name: "message.timestamp.type", Default: "CreateTime", Values: []string{"CreateTime", "LogAppendTime"},
		About: "Whether a record has the producer's timestamp or the time at which it was appended."},
	{Name: "min.cleanable.dirty.ratio", Default: "0.5", Ratio: true, About: "The share of uncompacted bytes at which compaction is due."},
	{Name: "min.compaction.lag.ms", Default: "0", Max: math.MaxInt64, About: "How long a record is left out of compaction after it was appended."},
	{Name: "min.insync.replicas", Default: "1", Values: []string{"1", "2"},
		About: "Replicated storage acknowledges a write after two disks have synced it, with either value."},
	{Name: MirrorSource, Text: true, Max: 1024, About: "Set by weir stream mirror. While it is set, no other client can write to the stream."},
	{Name: "retention.bytes", Default: "-1", Min: -1, Max: math.MaxInt64, About: "How many bytes each partition retains; -1 means no limit."},
	{Name: "retention.ms", Default: "-1", Min: -1, Max: math.MaxInt64, About: "How long a record is retained after it was appended; -1 means no limit."},
	{Name: "segment.bytes", Default: "134217728", Min: 1, Max: math.MaxInt32, About: sharedFiles},
	{Name: "segment.ms", Default: "604800000", Min: 1, Max: math.MaxInt64, About: sharedFiles},
}

func settingNamed(settings []Setting, name string) (Setting, bool) {
	for _, s := range settings {
		if s.Name == name {
			return s, true
		}
	}
	return Setting{}, false
}

// Get returns the value of a setting, or its default.
func (c Config) Get(name string) string {
	if value, ok := c[name]; ok {
		return value
	}
	s, _ := settingNamed(Settings, name)
	return s.Default
}

// Validate rejects unknown settings and invalid values.
func (c Config) Validate() error { return c.ValidateFor(Settings) }

// ValidateFor is like Validate for something other than a stream.
func (c Config) ValidateFor(settings []Setting) error {
	for _, name := range slices.Sorted(maps.Keys(c)) {
		s, ok := settingNamed(settings, name)
		if !ok {
			var names []string
			for _, s := range settings {
				names = append(names, s.Name)
			}
			return fmt.Errorf("%w: %.100q is not supported; the settings are %s", ErrInvalidConfig, name, strings.Join(names, ", "))
		}
		if err := s.validate(c[name]); err != nil {
			return err
		}
	}
	return nil
}

func (s Setting) validate(value string) error {
	valid := slices.Contains(s.Values, strings.ReplaceAll(value, ", ", ","))
	want := strings.Join(s.Values, " or ")
	if s.Text {
		valid, want = int64(len(value)) <= s.Max && utf8.ValidString(value) && !strings.ContainsFunc(value, unicode.IsControl),
			fmt.Sprintf("one line of up to %d bytes", s.Max)
	} else if s.Ratio {
		x, err := strconv.ParseFloat(value, 64)
		valid = err == nil && len(value) <= 30 && 0 <= x && x <= 1
		want = "a number from 0 to 1"
	} else if len(s.Values) == 0 {
		n, err := strconv.ParseInt(value, 10, 64)
		valid, want = err == nil && len(value) <= 20 && s.Min <= n && n <= s.Max, fmt.Sprintf("an integer from %d to %d", s.Min, s.Max)
	}
	if valid {
		return nil
	}
	return fmt.Errorf("%w: %s is %.100q, and must be %s. %s", ErrInvalidConfig, s.Name, value, want, s.About)
}

// policy is a valid Config, parsed.
type policy struct {
	retentionMillis, retentionBytes, maxBatch int64
	appendTime, checksKeys, checksValues      bool
	mirrors, exports                          bool

	compacts                                            bool
	dirtyRatio                                          float64
	minCompactionLag, maxCompactionLag, tombstoneMillis int64
	segmentBytes, segmentMillis                         int64
}

func (c Config) policy() policy {
	integer := func(name string) int64 {
		n, _ := strconv.ParseInt(c.Get(name), 10, 64) // Validate has accepted it
		return n
	}
	p := policy{
		retentionMillis: integer("retention.ms"), retentionBytes: integer("retention.bytes"),
		maxBatch: integer("max.message.bytes"), appendTime: c.Get("message.timestamp.type") == "LogAppendTime",
		checksKeys: c.Get("confluent.key.schema.validation") == "true", checksValues: c.Get("confluent.value.schema.validation") == "true",
		mirrors: c[MirrorSource] != "", exports: c[IcebergLocation] != "",
		compacts: c.HasPolicy("compact"), minCompactionLag: integer("min.compaction.lag.ms"), maxCompactionLag: integer("max.compaction.lag.ms"),
		tombstoneMillis: integer("delete.retention.ms"), segmentBytes: integer("segment.bytes"), segmentMillis: integer("segment.ms"),
	}
	p.dirtyRatio, _ = strconv.ParseFloat(c.Get("min.cleanable.dirty.ratio"), 64)
	if !c.HasPolicy("delete") {
		p.retentionMillis, p.retentionBytes = -1, -1
	}
	return p
}

// HasPolicy reports whether cleanup.policy includes "delete" or "compact".
func (c Config) HasPolicy(name string) bool { return strings.Contains(c.Get("cleanup.policy"), name) }

// ValidateName applies Kafka's rules for topic names.
func ValidateName(name string) error {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	if name == "" || name == "." || name == ".." || len(name) > 249 || strings.Trim(name, letters) != "" {
		return fmt.Errorf("%w %.260q: use 1 to 249 ASCII letters, digits, dots, underscores and dashes", ErrInvalidName, name)
	}
	return nil
}
