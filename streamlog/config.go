package streamlog

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Config holds the settings of a stream that were set explicitly, by the names of Kafka's topic configuration.
type Config map[string]string

// Setting describes one key of a [Config].
type Setting struct {
	Name, Default, About string
	// Values lists the valid values. If it is empty, the value is an integer from Min to Max.
	Values   []string
	Min, Max int64
}

const (
	sharedFiles = "Has no effect: partitions share their files, and retention deletes single batches."
	alwaysSyncs = "Has no effect: every write is synced before it is acknowledged."
)

// Settings lists the keys of a [Config]. Stored streams depend on the defaults, which therefore must not change.
var Settings = []Setting{
	{Name: "cleanup.policy", Default: "delete", Values: []string{"delete"}, About: "Retention deletes the oldest records. Compaction is not supported."},
	{Name: "compression.type", Default: "producer", Values: []string{"producer"}, About: "Batches keep the compression that the producer chose."},
	{Name: "flush.messages", Default: "1", Min: 1, Max: math.MaxInt64, About: alwaysSyncs},
	{Name: "flush.ms", Default: "0", Max: math.MaxInt64, About: alwaysSyncs},
	{Name: "max.message.bytes", Default: "1048588", Max: MaxBatch, About: "The maximum size of a batch after compression."},
	{Name: "message.timestamp.type", Default: "CreateTime", Values: []string{"CreateTime", "LogAppendTime"},
		About: "Whether a record has the producer's timestamp or the time at which it was appended."},
	{Name: "min.insync.replicas", Default: "1", Values: []string{"1", "2"},
		About: "Replicated storage acknowledges a write after two disks have synced it, with either value."},
	{Name: "retention.bytes", Default: "-1", Min: -1, Max: math.MaxInt64, About: "How many bytes each partition retains; -1 means no limit."},
	{Name: "retention.ms", Default: "-1", Min: -1, Max: math.MaxInt64, About: "How long a record is retained after it was appended; -1 means no limit."},
	{Name: "segment.bytes", Default: "134217728", Min: 1, Max: math.MaxInt32, About: sharedFiles},
	{Name: "segment.ms", Default: "604800000", Min: 1, Max: math.MaxInt64, About: sharedFiles},
}

func settingNamed(name string) (Setting, bool) {
	for _, s := range Settings {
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
	s, _ := settingNamed(name)
	return s.Default
}

// Validate rejects unknown settings and invalid values.
func (c Config) Validate() error {
	for _, name := range slices.Sorted(maps.Keys(c)) {
		s, ok := settingNamed(name)
		if !ok {
			var names []string
			for _, s := range Settings {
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
	valid, want := slices.Contains(s.Values, value), strings.Join(s.Values, " or ")
	if len(s.Values) == 0 {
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
	appendTime                                bool
}

func (c Config) policy() policy {
	integer := func(name string) int64 {
		n, _ := strconv.ParseInt(c.Get(name), 10, 64) // Validate has accepted it
		return n
	}
	return policy{
		retentionMillis: integer("retention.ms"), retentionBytes: integer("retention.bytes"),
		maxBatch: integer("max.message.bytes"), appendTime: c.Get("message.timestamp.type") == "LogAppendTime",
	}
}

// ValidateName applies Kafka's rules for topic names.
func ValidateName(name string) error {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	if name == "" || name == "." || name == ".." || len(name) > 249 || strings.Trim(name, letters) != "" {
		return fmt.Errorf("%w %.260q: use 1 to 249 ASCII letters, digits, dots, underscores and dashes", ErrInvalidName, name)
	}
	return nil
}
