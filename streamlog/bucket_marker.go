package streamlog

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// markerObject exists wherever the log has put objects. It distinguishes a wrong location from a lost object. Without
// it, a wrong location would split the files between two buckets, and deletions would succeed without any effect.
const markerObject = "/MARKER"

var errNoMarker = errors.New("streams.bucket is not the location to which files were offloaded")

// objectDir is the directory of the log's objects.
func (l *Log) objectDir() string { return fmt.Sprintf("%x", l.mu.state.id) } // constant after Open

// findMarker returns nil if the marker exists. Its errors wrap ErrBucket.
func findMarker(ctx context.Context, bucket Bucket, dir string) error {
	switch err := bucket.Read(ctx, dir+markerObject, make([]byte, 1), 0); {
	case err == nil, errors.Is(err, ErrCorrupt): // it may be empty
		return nil
	case errors.Is(err, ErrNoObject):
		return fmt.Errorf("%w: %w, because it has no object %s; set streams.bucket to that location, or copy all objects from there. "+
			"If they are lost, create that object with any contents", ErrBucket, errNoMarker, dir+markerObject)
	default:
		return bucketError(err)
	}
}

// checkMarker looks for the marker once in each process, and creates it if the log has no objects.
func (l *Log) checkMarker(ctx context.Context) error {
	if l.offloading.checked {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := findMarker(ctx, l.o.Bucket, l.objectDir())
	// Maintenance may make an object unreferenced between the two checks, but not the reverse.
	if errors.Is(err, errNoMarker) && l.Stats().BucketBytes == 0 && l.countUnreferenced() == 0 {
		err = l.o.Bucket.Upload(ctx, l.objectDir()+markerObject, strings.NewReader("This directory holds the offloaded stream files of a Weir agent.\n"))
	}
	l.offloading.checked = err == nil
	return err
}

func (l *Log) countUnreferenced() (n int) {
	l.inspect(func(s *state) { n = len(s.unreferenced) })
	return n
}
