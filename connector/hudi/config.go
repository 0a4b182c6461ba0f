package hudi

import (
	"cmp"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
)

// config has the entries of hoodie.properties.
type config map[string]string

// maxTableVersion is that of Hudi 1.1.
const maxTableVersion = 9

func (c config) version() int {
	v, err := strconv.Atoi(cmp.Or(c["hoodie.table.version"], "0"))
	if err != nil {
		return maxTableVersion + 1
	}
	return v
}

func (c config) mergeOnRead() bool { return c["hoodie.table.type"] == "MERGE_ON_READ" }

// hasMetaFields reports whether rows have values in the columns that Hudi adds.
func (c config) hasMetaFields() bool {
	return !strings.EqualFold(c["hoodie.populate.meta.fields"], "false")
}

func (c config) enabled(key string) bool { return strings.EqualFold(c[key], "true") }

// timelineFolders returns the directories of the active and the archived timeline, relative to the metadata directory.
func (c config) timelineFolders() (active, archive string) {
	if layout := c["hoodie.timeline.layout.version"]; layout == "2" || layout == "" && c.version() >= 8 {
		active = cmp.Or(c["hoodie.timeline.path"], "timeline")
		return "/" + active, "/" + active + "/" + cmp.Or(c["hoodie.timeline.history.path"], "history")
	}
	return "", "/" + cmp.Or(c["hoodie.archivelog.folder"], "archived")
}

// readable rejects the features that this package does not support.
func (c config) readable() error {
	active, archive := c.timelineFolders()
	if !fs.ValidPath(metadataFolder+active) || !fs.ValidPath(metadataFolder+archive) {
		return fmt.Errorf("%w: a timeline outside of %s", ErrUnsupported, metadataFolder)
	}
	if c.version() > maxTableVersion {
		return fmt.Errorf("%w: the table version %s; the latest that can be read is %d", ErrUnsupported, c["hoodie.table.version"], maxTableVersion)
	}
	for _, rule := range []struct{ key, want, feature string }{
		{"hoodie.table.base.file.format", "PARQUET", "base files that are not Parquet"},
		{"hoodie.table.multiple.base.file.formats.enable", "false", "base files in several formats"},
		{"hoodie.table.format", "native", "the metadata of another table format"},
		{"hoodie.bootstrap.base.path", "", "a bootstrapped table, whose rows may be in other files"},
		{"hoodie.datasource.write.drop.partition.columns", "false", "base files without their partition columns"},
	} {
		if value := c[rule.key]; value != "" && !strings.EqualFold(value, rule.want) {
			return fmt.Errorf("%w: %s (%s=%s); copy the rows with another engine to a table without that property",
				ErrUnsupported, rule.feature, rule.key, value)
		}
	}
	return nil
}

// identityPartitions returns the partition columns if the names of directories are their unchanged values, and otherwise nil.
func (c config) identityPartitions() []string {
	class := c["hoodie.table.keygenerator.class"]
	switch cmp.Or(strings.TrimPrefix(class, "org.apache.hudi.keygen."), c["hoodie.table.keygenerator.type"]) {
	case "SIMPLE", "SIMPLE_AVRO", "COMPLEX", "COMPLEX_AVRO",
		"SimpleKeyGenerator", "SimpleAvroKeyGenerator", "ComplexKeyGenerator", "ComplexAvroKeyGenerator":
		if fields := c["hoodie.table.partition.fields"]; fields != "" && !c.enabled("hoodie.datasource.write.slash.separated.date.partitioning") {
			return strings.Split(fields, ",")
		}
	}
	return nil
}
