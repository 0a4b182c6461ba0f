package storetest

import (
	"bufio"
	"crypto/md5"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// S3 is an in-process server that implements the part of the S3 protocol that package s3 needs, including conditional
// puts, range requests and multipart uploads. It does not verify signatures.
type S3 struct {
	*httptest.Server
	mu struct {
		sync.Mutex
		objects map[string]stored
		uploads map[string]*upload // by id
		began   int                // uploads
		read    int64              // bytes of objects that were sent
		refuse  func(*http.Request) int
		page    int
		blind   bool
		reverse bool
	}
}

type stored struct {
	data     []byte
	modified time.Time
	etag     string
	meta     http.Header // what clients have added
}

func newObject(data []byte, h http.Header) stored {
	o := stored{data: data, modified: time.Now(), etag: fmt.Sprintf("%x", md5.Sum(data)), meta: http.Header{}}
	for name, values := range h {
		if strings.HasPrefix(name, "X-Amz-Meta-") {
			o.meta[name] = values
		}
	}
	return o
}

// NewS3 starts a server, on which every bucket exists.
func NewS3() *S3 {
	s := &S3{}
	s.mu.objects = map[string]stored{}
	s.mu.uploads = map[string]*upload{}
	s.mu.page = 3 // Small, so that listings have pages.
	s.Server = httptest.NewServer(s)
	return s
}

// Refuse sets a function that returns the status with which to reject a request, or 0 to accept it. -1 drops the
// connection after the request has been performed.
func (s *S3) Refuse(f func(*http.Request) int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.refuse = f
}

// Blind makes the server ignore preconditions, as some servers do.
func (s *S3) Blind() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.blind = true
}

// Reverse makes the server list keys in descending order, to simulate directory buckets, whose listings are unordered.
func (s *S3) Reverse() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.reverse = true
}

// Location returns the URL of a bucket and prefix for store.Open.
func (s *S3) Location(path string) string {
	return "s3://" + path + "?endpoint=" + url.QueryEscape(s.URL)
}

func (s *S3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	refuse := s.mu.refuse
	s.mu.Unlock()
	if refuse != nil {
		switch status := refuse(r); {
		case status == -1:
			s.serve(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler) // How a handler cuts the connection.
		case status != 0:
			fail(w, status, strings.ReplaceAll(http.StatusText(status), " ", ""))
			return
		}
	}
	s.serve(w, r)
}

func (s *S3) serve(w http.ResponseWriter, r *http.Request) {
	bucket, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	switch q := r.URL.Query(); {
	case q.Has("uploads") || q.Has("uploadId"):
		s.upload(w, r, bucket, key)
	case key == "" && r.Method == http.MethodGet:
		s.list(w, r, bucket)
	case r.Method == http.MethodPut:
		s.put(w, r, bucket+"/"+key)
	case r.Method == http.MethodGet || r.Method == http.MethodHead:
		s.get(w, r, bucket+"/"+key)
	case r.Method == http.MethodDelete:
		s.mu.Lock()
		delete(s.mu.objects, bucket+"/"+key)
		s.mu.Unlock()
		w.WriteHeader(http.StatusNoContent)
	default:
		fail(w, http.StatusNotImplemented, "NotImplemented")
	}
}

func fail(w http.ResponseWriter, status int, code string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, http.StatusText(status))
}

func (s *S3) put(w http.ResponseWriter, r *http.Request, key string) {
	data, err := readBody(r)
	if err != nil {
		fail(w, http.StatusBadRequest, "IncompleteBody")
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.mu.objects[key]; ok && !s.mu.blind && r.Header.Get("If-None-Match") != "" {
		fail(w, http.StatusPreconditionFailed, "PreconditionFailed")
		return
	}
	o := newObject(data, r.Header)
	s.mu.objects[key] = o
	w.Header().Set("ETag", `"`+o.etag+`"`)
}

// readBody takes off the chunks in which clients send what they sign while sending.
func readBody(r *http.Request) ([]byte, error) {
	if !strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING-") {
		return io.ReadAll(r.Body)
	}
	in := bufio.NewReader(r.Body)
	var out []byte
	for {
		line, err := in.ReadString('\n')
		if err != nil {
			return nil, err
		}
		size, _, _ := strings.Cut(strings.TrimSpace(line), ";")
		n, err := strconv.ParseInt(size, 16, 64)
		if err != nil {
			return nil, err
		}
		if n == 0 {
			break
		}
		chunk := make([]byte, n+2) // with the line's end
		if _, err := io.ReadFull(in, chunk); err != nil {
			return nil, err
		}
		out = append(out, chunk[:n]...)
	}
	if want := r.Header.Get("X-Amz-Decoded-Content-Length"); want != "" && want != strconv.Itoa(len(out)) {
		return nil, errors.New("storetest: the body length differs from the declared length")
	}
	return out, nil
}

func (s *S3) list(w http.ResponseWriter, r *http.Request, bucket string) {
	q := r.URL.Query()
	prefix, after, delimiter := bucket+"/"+q.Get("prefix"), q.Get("continuation-token"), q.Get("delimiter")
	if start := q.Get("start-after"); after == "" && start != "" {
		after = bucket + "/" + start
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	type folder struct{ Prefix string }
	type content struct {
		Key          string
		LastModified string
		Size         int
		ETag         string
	}
	var result struct {
		XMLName               xml.Name `xml:"ListBucketResult"`
		Name                  string
		EncodingType          string
		IsTruncated           bool
		NextContinuationToken string `xml:",omitempty"`
		Contents              []content
		CommonPrefixes        []folder
	}
	result.Name, result.EncodingType = bucket, q.Get("encoding-type")
	order := strings.Compare
	if s.mu.reverse {
		order = func(a, b string) int { return strings.Compare(b, a) }
	}
	var keys []string
	for k := range s.mu.objects {
		if !strings.HasPrefix(k, prefix) {
			continue
		}
		if i := strings.Index(k[len(prefix):], "/"); delimiter != "" && i >= 0 {
			k = k[:len(prefix)+i+1]
		}
		if after == "" || order(k, after) > 0 {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, order)
	keys = slices.Compact(keys)
	if len(keys) > s.mu.page {
		keys = keys[:s.mu.page]
		result.IsTruncated = true
		result.NextContinuationToken = keys[len(keys)-1]
	}
	for _, k := range keys {
		o, whole := s.mu.objects[k]
		name := strings.TrimPrefix(k, bucket+"/")
		if result.EncodingType == "url" {
			name = url.QueryEscape(name)
		}
		if !whole || delimiter != "" && strings.HasSuffix(k, "/") {
			result.CommonPrefixes = append(result.CommonPrefixes, folder{name})
			continue
		}
		result.Contents = append(result.Contents, content{name, o.modified.UTC().Format(time.RFC3339Nano), len(o.data), `"` + o.etag + `"`})
	}
	w.Header().Set("Content-Type", "application/xml")
	_ = xml.NewEncoder(w).Encode(result) // A client that is gone needs no answer.
}
