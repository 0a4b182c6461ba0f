package backup

import (
	"archive/tar"
	"bufio"
	"errors"
	"io"
	"strings"

	"github.com/weirflow/weir/streamlog"
)

// firstStreamMember begins the archives of weir stream backup.
const firstStreamMember = "DURABLE"

// Describe reads only the beginning of an archive.
func Describe(r io.Reader) (Summary, error) {
	from := bufio.NewReaderSize(r, bufferSize)
	if onlyStreams, err := startsWith(from, firstStreamMember); err != nil {
		return Summary{}, err
	} else if onlyStreams {
		return describeStreams(from)
	}
	a, err := openArchive(from)
	if err != nil {
		return Summary{}, err
	}
	return a.Summary, nil
}

// describeStreams consumes nothing.
func describeStreams(from *bufio.Reader) (Summary, error) {
	start, _ := from.Peek(512) // A short header is an error below.
	h, err := tar.NewReader(strings.NewReader(string(start))).Next()
	if err != nil {
		return Summary{}, truncated(firstStreamMember, err)
	}
	return Summary{Time: h.ModTime.UTC()}, nil
}

// Verify checks that an archive is complete, and that its checksums are correct.
func Verify(from io.Reader, report Progress) (Summary, error) {
	return unpack(from, report, streamlog.VerifyBackup, func(_ string, contents io.Reader) error {
		_, err := io.Copy(io.Discard, contents)
		return err
	})
}

// unpack passes the streams of a full archive to one function, in the form of [streamlog.Log.Backup], and the other files to another.
func unpack(r io.Reader, report Progress, streams func(io.Reader) error, other func(name string, contents io.Reader) error) (Summary, error) {
	from := bufio.NewReaderSize(r, bufferSize)
	if onlyStreams, err := startsWith(from, firstStreamMember); err != nil {
		return Summary{}, err
	} else if onlyStreams {
		s, err := describeStreams(from)
		progress := newMeter(report, nil)
		if err == nil {
			err = streams(io.TeeReader(from, progress))
		}
		s.Bytes = progress.done
		return s, err
	}
	a, err := openArchive(from)
	if err != nil {
		return Summary{}, err
	}
	divide := func(to io.Writer) error {
		log := tar.NewWriter(to)
		return a.each(report, func(f member, contents io.Reader) error {
			name, isStream := strings.CutPrefix(f.Name, streamsDir)
			if f.From > 0 {
				return errors.New("the archive has only the changes since another backup")
			} else if !isStream {
				return other(f.Name, contents)
			}
			err := log.WriteHeader(&tar.Header{Name: name, Size: f.Size})
			if err == nil {
				_, err = io.Copy(log, contents)
			}
			return err
		})
	}
	if a.Log == "" {
		return a.Summary, divide(io.Discard)
	}
	return a.Summary, Pipe(divide, streams)
}
