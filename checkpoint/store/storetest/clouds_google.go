package storetest

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// serveGoogle implements the operations of the JSON API that package cloud uses, and the downloads of the XML API.
func (c *Clouds) serveGoogle(w http.ResponseWriter, r *http.Request) {
	refuse := func(status int) {
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"error":{"code":%d,"message":%q}}`, status, http.StatusText(status))
	}
	body, err := io.ReadAll(r.Body)
	switch valid, permitted := c.check("gs", strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), r); {
	case err != nil || !valid:
		refuse(http.StatusUnauthorized)
		return
	case !permitted:
		refuse(http.StatusForbidden)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	q := r.URL.Query()
	path, isJSON := strings.CutPrefix(strings.TrimPrefix(r.URL.Path, "/upload"), "/storage/v1/b")
	bucket, name, _ := strings.Cut(path[1:], "/")
	bucket += "/"
	if isJSON {
		name = strings.TrimPrefix(strings.TrimPrefix(name, "o"), "/")
	}
	describe := func(name string) map[string]any {
		o := c.mu.objects[bucket+name]
		return map[string]any{"name": name, "size": strconv.Itoa(len(o.data)), "updated": o.modified.UTC().Format(time.RFC3339Nano),
			"crc32c":     binary.BigEndian.AppendUint32(nil, crc32.Checksum(o.data, crc32.MakeTable(crc32.Castagnoli))),
			"generation": strconv.FormatInt(o.modified.UnixNano(), 10), "metadata": map[string]string{"weir_upload": o.meta.Get("Mark")}}
	}
	var response any
	switch o, exists := c.mu.objects[bucket+name]; {
	case r.Method == http.MethodPost:
		name, o, err = c.googleObjectLocked(r, bucket, name, body)
		_, exists = c.mu.objects[bucket+name]
		if err != nil {
			refuse(http.StatusBadRequest)
			return
		} else if exists && q.Get("ifGenerationMatch") == "0" {
			refuse(http.StatusPreconditionFailed)
			return
		}
		c.mu.objects[bucket+name] = o
		response = describe(name)
	case name == "":
		objects, directories := c.listLocked(bucket, q)
		var items []any
		for _, name := range objects {
			items = append(items, describe(name))
		}
		response = map[string]any{"items": items, "prefixes": directories}
	case !exists:
		refuse(http.StatusNotFound)
		return
	case r.Method == http.MethodDelete:
		delete(c.mu.objects, bucket+name)
		w.WriteHeader(http.StatusNoContent)
		return
	case !isJSON:
		http.ServeContent(w, r, "", o.modified, bytes.NewReader(o.data))
		return
	default:
		response = describe(name)
	}
	_ = json.NewEncoder(w).Encode(response) // A client that is gone needs no response.
}

// googleObjectLocked returns the object that a request composes or uploads.
func (c *Clouds) googleObjectLocked(r *http.Request, bucket, name string, body []byte) (_ string, o stored, _ error) {
	if name, ok := strings.CutSuffix(name, "/compose"); ok {
		var request struct {
			Destination   struct{ Metadata map[string]string }
			SourceObjects []struct{ Name string }
		}
		err := json.Unmarshal(body, &request)
		body = nil
		for _, source := range request.SourceObjects {
			part, ok := c.mu.objects[bucket+source.Name]
			body = append(body, part.data...)
			if !ok {
				err = io.ErrUnexpectedEOF
			}
		}
		o = newObject(body, nil)
		o.meta.Set("Mark", request.Destination.Metadata["weir_upload"])
		return name, o, err
	}
	_, parameters, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	parts := multipart.NewReader(bytes.NewReader(body), parameters["boundary"])
	for i := 0; i < 2 && err == nil; i++ { // The first part is the metadata.
		var part *multipart.Part
		if part, err = parts.NextPart(); err == nil {
			body, err = io.ReadAll(part)
		}
	}
	return r.URL.Query().Get("name"), newObject(body, nil), err
}
