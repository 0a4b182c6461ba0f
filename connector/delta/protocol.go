package delta

import "slices"

// legacyFeature is a feature that a protocol without lists of features has from a writer version on.
type legacyFeature struct {
	name   string
	writer int
}

var legacyFeatures = []legacyFeature{{"appendOnly", 2}, {"invariants", 2}, {"checkConstraints", 3}, {"changeDataFeed", 4},
	{"generatedColumns", 4}, {"columnMapping", 5}, {"identityColumns", 6}}

// legacyWriter returns the writer version that implies a feature, or else the one that can list it.
func legacyWriter(feature string) int {
	if i := slices.IndexFunc(legacyFeatures, func(f legacyFeature) bool { return f.name == feature }); i >= 0 {
		return legacyFeatures[i].writer
	}
	return featuresWriter
}

func isLegacy(feature string) bool { return legacyWriter(feature) < featuresWriter }

// with returns the protocol after an upgrade by a feature ("Table Features" in PROTOCOL.md).
func (p protocol) with(feature string) protocol {
	listed := func(list []string, name string) []string {
		if slices.Contains(list, name) {
			return list
		}
		return append(slices.Clip(list), name)
	}
	if p.MinWriterVersion < featuresWriter && !isLegacy(feature) {
		for _, f := range legacyFeatures {
			if f.writer <= p.MinWriterVersion && (f.name != "columnMapping" || p.MinReaderVersion > 1) {
				p.WriterFeatures = listed(p.WriterFeatures, f.name)
			}
		}
	}
	if p.MinWriterVersion = max(p.MinWriterVersion, legacyWriter(feature)); p.MinWriterVersion >= featuresWriter {
		p.WriterFeatures = listed(p.WriterFeatures, feature)
	}
	switch {
	case !slices.Contains(readerFeatures, feature):
	case feature == "columnMapping" && p.MinReaderVersion < featuresReader:
		p.MinReaderVersion = 2
	default:
		if p.MinReaderVersion == 2 && slices.Contains(p.WriterFeatures, "columnMapping") {
			p.ReaderFeatures = listed(p.ReaderFeatures, "columnMapping")
		}
		p.MinReaderVersion, p.ReaderFeatures = featuresReader, listed(p.ReaderFeatures, feature)
	}
	return p
}

// takesVectors reports whether writers may add deletion vectors.
func (h *header) takesVectors() bool {
	return slices.Contains(h.protocol.ReaderFeatures, "deletionVectors") && h.metaData.enabled(vectorsProperty)
}
