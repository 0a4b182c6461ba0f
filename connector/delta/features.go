package delta

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// ErrUnsupported is wrapped by the error for a table that uses a feature that this package does not support.
var ErrUnsupported = errors.New("the table uses an unsupported feature")

// The table features that this package supports. Most of them demand something only when a property, a column or a file
// makes them active, which the functions of this file check.
var (
	readerFeatures = []string{"columnMapping", "deletionVectors", "timestampNtz", "typeWidening", "typeWidening-preview", "v2Checkpoint",
		"vacuumProtocolCheck", "variantType", "variantType-preview", "variantShredding", "variantShredding-preview"}
	writerFeatures = append([]string{"allowColumnDefaults", "appendOnly", "changeDataFeed", "checkConstraints", "domainMetadata",
		"generatedColumns", "identityColumns", "inCommitTimestamp", "invariants"}, readerFeatures...)
)

// The protocol versions from which on a table lists its features.
const featuresReader, featuresWriter = 3, 7

// unsupported lists the features that are not among the supported ones.
func unsupported(features, supported []string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(features), func(f string) bool { return slices.Contains(supported, f) }), ", ")
}

const dropFeature = "remove it in Spark with ALTER TABLE … DROP FEATURE"

// catalogFeatures make the catalog the arbiter of commits, so that the log in the table's directory may lack the latest
// ones ("Catalog-managed tables" in PROTOCOL.md).
var catalogFeatures = []string{"catalogManaged", "catalogOwned-preview"}

func catalogManaged(feature string) error {
	return fmt.Errorf("%w: catalog-managed commits (%s); use a table without this feature, such as an external table", ErrUnsupported, feature)
}

// readable returns an error unless the table can be read.
func (p *protocol) readable(m *metaData) error {
	for _, feature := range catalogFeatures {
		if slices.Contains(p.ReaderFeatures, feature) {
			return catalogManaged(feature)
		}
	}
	unknown := unsupported(p.ReaderFeatures, readerFeatures)
	mode := p.mappingMode(m)
	switch {
	case p.MinReaderVersion > featuresReader:
		return fmt.Errorf("%w: reader version %d", ErrUnsupported, p.MinReaderVersion)
	case unknown != "":
		return fmt.Errorf("%w: %s; %s", ErrUnsupported, unknown, dropFeature)
	case mode != unmapped && mode != byName && mode != byID:
		return fmt.Errorf("%w: the column mapping mode %q; %s", ErrUnsupported, mode, dropFeature)
	case m.Format.Provider != "" && m.Format.Provider != "parquet":
		return fmt.Errorf("%w: files in the format %s", ErrUnsupported, m.Format.Provider)
	}
	s, err := m.schema()
	if err != nil {
		return err
	}
	return checkReadable(s.Fields, true, mode)
}

// mappingMode returns the column mapping mode, whose property counts only if the protocol has the feature.
func (p *protocol) mappingMode(m *metaData) mappingMode {
	if p.MinReaderVersion != 2 && !slices.Contains(p.ReaderFeatures, "columnMapping") {
		return unmapped
	}
	return cmp.Or(mappingMode(strings.ToLower(m.property(mappingProperty))), unmapped)
}

// writable returns an error unless rows can be appended without evaluating an expression of the table.
func (p *protocol) writable(m *metaData) error {
	if err := p.readable(m); err != nil {
		return err
	}
	if p.MinWriterVersion > featuresWriter {
		return fmt.Errorf("%w: writer version %d", ErrUnsupported, p.MinWriterVersion)
	}
	const elsewhere = "write to another table, and copy its rows with an engine that supports this"
	if unknown := unsupported(p.WriterFeatures, writerFeatures); unknown != "" {
		return fmt.Errorf("%w: %s, which writers must support; %s", ErrUnsupported, unknown, elsewhere)
	}
	for _, key := range slices.Sorted(maps.Keys(m.Configuration)) {
		if name, ok := strings.CutPrefix(strings.ToLower(key), "delta.constraints."); ok {
			return fmt.Errorf("%w: the CHECK constraint %s (%s), which writers must enforce; "+
				"drop it with ALTER TABLE … DROP CONSTRAINT, or %s", ErrUnsupported, name, m.property(key), elsewhere)
		}
	}
	s, err := m.schema()
	if err != nil {
		return err
	}
	for _, c := range s.Fields {
		for _, rule := range [...]struct{ key, what string }{
			{"delta.invariants", "an invariant on the column %q, which writers must enforce"},
			{"delta.generationExpression", "the generated column %q, which writers must compute"},
			{"delta.identity.start", "the identity column %q, which writers must fill"},
		} {
			if c.annotated(rule.key) {
				return fmt.Errorf("%w: %s; %s", ErrUnsupported, fmt.Sprintf(rule.what, c.Name), elsewhere)
			}
		}
	}
	return nil
}

// hasCommitTimestamps reports whether every commit must record an in-commit timestamp.
func (h *header) hasCommitTimestamps() bool {
	return slices.Contains(h.protocol.WriterFeatures, "inCommitTimestamp") && h.metaData.enabled("delta.enableInCommitTimestamps")
}
