package streamlog

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/weirflow/weir/streamlog/batch"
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
	// Boolean means that the value is instead true or false, in any case.
	Boolean bool
	// Broker is the name under which a Kafka broker has the default of the setting. It is empty if there can be no
	// cluster-wide default.
	Broker string
	// Legacy means that Kafka 4 has removed the setting, which is therefore listed only where it is set.
	Legacy bool
}

// The settings that Kafka does not have.
const (
	// IcebergLocation is the directory of the table to which a stream is exported, and IcebergInterval the time between commits.
	IcebergLocation = "iceberg.location"
	IcebergInterval = "iceberg.commit.interval.ms"
	// MirrorSource identifies the topic that a stream mirrors.
	MirrorSource = "mirror.source"
)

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
	if slices.Contains(s.Values, "") { // It is the last one.
		want += "empty"
	}
	if s.Text {
		valid, want = int64(len(value)) <= s.Max && utf8.ValidString(value) && !strings.ContainsFunc(value, unicode.IsControl),
			fmt.Sprintf("one line of up to %d bytes", s.Max)
	} else if s.Boolean {
		valid = strings.EqualFold(value, "true") || strings.EqualFold(value, "false")
		want = "true or false"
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

	// These apply only to Kafka producers. maxPast and maxFuture are in milliseconds, and codec is -1 for the producer's.
	maxPast, maxFuture, maxRecord int64
	codec                         int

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
	p.maxPast = min(integer("message.timestamp.before.max.ms"), integer(timestampDifference))
	p.maxFuture = min(integer("message.timestamp.after.max.ms"), integer(timestampDifference))
	if c[timestampDifference] != "" && c["message.timestamp.after.max.ms"] == "" {
		p.maxFuture = integer(timestampDifference)
	}
	p.maxRecord = integer("max.decompressed.message.bytes")
	p.codec = slices.Index(batch.Codecs[:], c.Get("compression.type"))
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

// IsInternalName reports whether Kafka has an internal topic with the name. No stream can be created with it, because a tool
// that reads the topic would take an empty one for the truth.
func IsInternalName(name string) bool {
	return slices.Contains([]string{"__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata"}, name)
}
