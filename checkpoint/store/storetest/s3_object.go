package storetest

import (
	"bytes"
	"crypto/md5"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// upload is an object that is sent in parts.
type upload struct {
	id, key string // with the bucket in front
	meta    http.Header
	parts   map[int][]byte
}

// Uploads returns the number of uploads that are neither completed nor aborted.
func (s *S3) Uploads() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.mu.uploads)
}

// Read returns the number of object bytes sent to clients so far.
func (s *S3) Read() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.read
}

// Page sets the number of keys per page of a listing.
func (s *S3) Page(keys int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.page = keys
}

// Store creates objects directly, without a request. Each name begins with the bucket.
func (s *S3) Store(names []string, data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := newObject(data, nil)
	for _, name := range names {
		s.mu.objects[name] = o
	}
}

func (s *S3) get(w http.ResponseWriter, r *http.Request, key string) {
	s.mu.Lock()
	o, ok := s.mu.objects[key]
	s.mu.Unlock()
	if !ok {
		fail(w, http.StatusNotFound, "NoSuchKey")
		return
	}
	if want := r.Header.Get("If-Match"); want != "" && want != `"`+o.etag+`"` {
		fail(w, http.StatusPreconditionFailed, "PreconditionFailed")
		return
	}
	h := w.Header()
	data := o.data
	status := http.StatusOK
	if from, to, ok := strings.Cut(strings.TrimPrefix(r.Header.Get("Range"), "bytes="), "-"); ok {
		a, _ := strconv.Atoi(from)
		b, err := strconv.Atoi(to)
		b = min(b, len(data)-1)
		if err != nil {
			b = len(data) - 1
		}
		if a > b {
			fail(w, http.StatusRequestedRangeNotSatisfiable, "InvalidRange")
			return
		}
		h.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", a, b, len(data)))
		data = data[a : b+1]
		status = http.StatusPartialContent
	}
	h.Set("ETag", `"`+o.etag+`"`)
	h.Set("Last-Modified", o.modified.UTC().Format(http.TimeFormat))
	h.Set("Content-Length", strconv.Itoa(len(data)))
	for name, values := range o.meta {
		h[name] = values
	}
	w.WriteHeader(status)
	if r.Method == http.MethodGet {
		s.mu.Lock()
		s.mu.read += int64(len(data))
		s.mu.Unlock()
		_, _ = w.Write(data) // A client that is gone needs no answer.
	}
}

// upload serves what is about uploads in parts.
func (s *S3) upload(w http.ResponseWriter, r *http.Request, bucket, key string) {
	var data []byte
	if r.Method == http.MethodPut {
		var err error
		if data, err = readBody(r); err != nil {
			fail(w, http.StatusBadRequest, "IncompleteBody")
			return
		}
	}
	q := r.URL.Query()
	s.mu.Lock()
	defer s.mu.Unlock()
	if q.Has("uploads") {
		if r.Method == http.MethodGet {
			s.listUploadsLocked(w, bucket, q.Get("prefix"))
			return
		}
		s.mu.began++
		u := &upload{id: strconv.Itoa(s.mu.began), key: bucket + "/" + key, meta: r.Header, parts: map[int][]byte{}}
		s.mu.uploads[u.id] = u
		answer(w, "InitiateMultipartUploadResult", fmt.Sprintf("<Bucket>%s</Bucket><UploadId>%s</UploadId>", bucket, u.id))
		return
	}
	u := s.mu.uploads[q.Get("uploadId")]
	if u == nil || u.key != bucket+"/"+key {
		fail(w, http.StatusNotFound, "NoSuchUpload")
		return
	}
	switch r.Method {
	case http.MethodPut:
		n, _ := strconv.Atoi(q.Get("partNumber"))
		u.parts[n] = data
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, md5.Sum(data)))
	case http.MethodDelete:
		delete(s.mu.uploads, u.id)
		w.WriteHeader(http.StatusNoContent)
	default:
		s.completeLocked(w, r, u, bucket)
	}
}

func (s *S3) completeLocked(w http.ResponseWriter, r *http.Request, u *upload, bucket string) {
	var list struct {
		Part []struct {
			PartNumber int
			ETag       string
		}
	}
	if err := xml.NewDecoder(r.Body).Decode(&list); err != nil || len(list.Part) == 0 {
		fail(w, http.StatusBadRequest, "MalformedXML")
		return
	}
	var whole, sums []byte
	for i, p := range list.Part {
		data, ok := u.parts[p.PartNumber]
		sum := md5.Sum(data)
		if !ok || strings.Trim(p.ETag, `"`) != hex.EncodeToString(sum[:]) {
			fail(w, http.StatusBadRequest, "InvalidPart")
			return
		}
		if len(data) < 5<<20 && i < len(list.Part)-1 {
			fail(w, http.StatusBadRequest, "EntityTooSmall")
			return
		}
		whole, sums = append(whole, data...), append(sums, sum[:]...)
	}
	if _, ok := s.mu.objects[u.key]; ok && !s.mu.blind && r.Header.Get("If-None-Match") != "" {
		fail(w, http.StatusPreconditionFailed, "PreconditionFailed")
		return
	}
	o := newObject(whole, u.meta)
	o.etag = fmt.Sprintf("%x-%d", md5.Sum(sums), len(list.Part))
	s.mu.objects[u.key] = o
	delete(s.mu.uploads, u.id)
	answer(w, "CompleteMultipartUploadResult", fmt.Sprintf("<Bucket>%s</Bucket><ETag>%s</ETag>", bucket, o.etag))
}

func (s *S3) listUploadsLocked(w http.ResponseWriter, bucket, prefix string) {
	var b bytes.Buffer
	var ids []string
	for id := range s.mu.uploads {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	for _, id := range ids {
		if name, ok := strings.CutPrefix(s.mu.uploads[id].key, bucket+"/"); ok && strings.HasPrefix(name, prefix) {
			b.WriteString("<Upload><Key>")
			_ = xml.EscapeText(&b, []byte(name)) // A buffer has no errors.
			fmt.Fprintf(&b, "</Key><UploadId>%s</UploadId></Upload>", id)
		}
	}
	answer(w, "ListMultipartUploadsResult", b.String())
}

func answer(w http.ResponseWriter, what, text string) {
	w.Header().Set("Content-Type", "application/xml")
	fmt.Fprintf(w, "<%s>%s</%s>", what, text, what)
}
