package file

import (
	"bytes"
	"strings"
)

// signature is how the files of a format begin.
type signature struct {
	begins string
	at     int  // where it stands
	binary bool // it could be the beginning of a text, too: control characters must follow
	what   string
	advice string
	inSQL  string // the advice for a table, if it differs
}

const (
	orcFile = "an ORC file"

	decompressIt = "decompress it, or compress it with gzip, zstd or bzip2"
	unpackTar    = "extract it"
	saveAsCSV    = "save the sheet as CSV, in UTF-8"
	exportRows   = "export its rows as CSV, JSON Lines or Parquet"
)

// signatures are those of file(1)'s database, for what people take for text or for one of the formats that are read here.
var signatures = []signature{
	{begins: "PAR1", binary: true, what: "a Parquet file", advice: "read it with file.Parquet", inSQL: "read it with format = 'parquet'"},
	{begins: "PARE", binary: true, what: "an encrypted Parquet file", advice: "write it without encryption"},
	{begins: "Obj\x01", what: "an Avro file", advice: "read it with file.Avro", inSQL: "read it with format = 'avro'"},
	{begins: "ORC", binary: true, what: orcFile, advice: "read it with file.ORC", inSQL: "read it with format = 'orc'"},
	{begins: "ARROW1\x00\x00", what: "an Arrow (Feather) file", advice: "write it as Parquet"},
	{begins: "\xfd7zXZ\x00", what: "compressed with xz", advice: decompressIt},
	{begins: "\x04\x22\x4d\x18", what: "compressed with lz4", advice: decompressIt},
	{begins: "\xff\x06\x00\x00sNaPpY", what: "compressed with snappy", advice: decompressIt},
	{begins: "\x1f\x9d", what: "compressed with compress (.Z)", advice: decompressIt},
	{begins: "7z\xbc\xaf\x27\x1c", what: "a 7z archive", advice: decompressIt},
	{begins: "Rar!\x1a\x07", what: "a RAR archive", advice: decompressIt},
	{begins: "PK\x03\x04", what: "a zip archive", advice: decompressIt},
	{begins: "PK\x05\x06", what: "an empty zip archive", advice: "check how it was created"},
	{begins: "ustar", at: 257, what: "a tar archive", advice: unpackTar},
	{begins: "\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", what: "an old Excel or Office file", advice: saveAsCSV},
	{begins: "SQLite format 3\x00", what: "an SQLite database", advice: exportRows},
	{begins: "%PDF-", binary: true, what: "a PDF document", advice: exportRows},
}

// headSize is how much is looked at of a file's beginning, and glance of that for what shows at once.
const (
	headSize = 4 << 10
	glance   = 512
)

// formatOf tells what a file is by its first bytes, of which 512 are enough, and what to do with it. What is "" if it may be text, or nothing
// that is known here.
func formatOf(head []byte, sql bool) (what, advice string) {
	for _, s := range signatures {
		if len(head) < s.at || !bytes.HasPrefix(head[s.at:], []byte(s.begins)) || s.binary && !controls(head) {
			continue
		}
		if strings.HasPrefix(s.begins, "PK\x03\x04") {
			return zipped(head, sql)
		}
		return s.what, term(sql && s.inSQL != "", s.advice, s.inSQL)
	}
	return "", ""
}

// formatOf is the function of that name for a file of lines. In delimited text, a first value such as "ORCHARD" and a
// separator are not the signature of ORC.
func (s *settings) formatOf(head []byte) (what, advice string) {
	if s.delimited {
		head = bytes.Clone(head)
		for i, c := range head {
			if c >= 1 && c <= maxSeparators {
				head[i] = ' '
			}
		}
	}
	return formatOf(head, s.sql)
}

// zipped tells the documents that are zip archives from others, by the names of their first members.
func zipped(head []byte, sql bool) (what, advice string) {
	switch {
	case bytes.Contains(head, []byte("opendocument.spreadsheet")):
		return "a LibreOffice spreadsheet", saveAsCSV
	case bytes.Contains(head, []byte("[Content_Types].xml")), bytes.Contains(head, []byte("_rels/.rels")), bytes.Contains(head, []byte("xl/")):
		return "an Excel workbook, or another Office file", term(sql, saveAsCSV, "read it with format = 'xlsx'")
	}
	return "a zip archive", decompressIt
}

// controls reports whether there are control characters that texts don't have.
func controls(head []byte) bool {
	return bytes.ContainsFunc(head[:min(len(head), glance)], func(r rune) bool {
		return r < ' ' && r != '\t' && r != '\n' && r != '\r' && r != '\f' && r != '\v' && r != 0x1a && r != 0x1b
	})
}

// wide tells UTF-16 without a mark: nearly every other byte of a text in a Western language is 0. It returns "" for other files.
func wide(head []byte) string {
	head = head[:min(len(head), glance)&^1]
	zeros := [2]int{}
	for i, b := range head {
		if b == 0 {
			zeros[i%2]++
		}
	}
	switch most := len(head) / 2 * 9 / 10; {
	case len(head) < 8:
	case zeros[1] > most && zeros[0] == 0:
		return "utf-16le"
	case zeros[0] > most && zeros[1] == 0:
		return "utf-16be"
	}
	return ""
}
