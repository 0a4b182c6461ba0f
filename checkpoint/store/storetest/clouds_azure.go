package storetest

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"html"
	"io"
	"net/http"
	"strings"
)

// serveAzure implements the operations on block blobs that package cloud uses, at /account/container/name.
func (c *Clouds) serveAzure(w http.ResponseWriter, r *http.Request) {
	refuse := func(status int, code string) {
		w.Header().Set("X-Ms-Error-Code", code)
		w.WriteHeader(status)
	}
	q, key := r.URL.Query(), r.URL.Path
	body, err := io.ReadAll(r.Body)
	switch valid, permitted := c.check("azblob", q.Get("sig"), r); {
	case err != nil || len(q["sig"]) != 1 || !valid:
		refuse(http.StatusForbidden, "AuthenticationFailed")
		return
	case !permitted:
		refuse(http.StatusForbidden, "AuthorizationPermissionMismatch")
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch o, exists := c.mu.objects[key]; {
	case q.Get("comp") == "list":
		objects, directories := c.listLocked(key+"/", q)
		var b strings.Builder
		for _, name := range objects {
			o := c.mu.objects[key+"/"+name]
			fmt.Fprintf(&b, "<Blob><Name>%s</Name><Properties><Last-Modified>%s</Last-Modified><Etag>%s</Etag><Content-Length>%d"+
				"</Content-Length></Properties></Blob>", html.EscapeString(name), o.modified.UTC().Format(http.TimeFormat), o.etag, len(o.data))
		}
		for _, name := range directories {
			fmt.Fprintf(&b, "<BlobPrefix><Name>%s</Name></BlobPrefix>", html.EscapeString(name))
		}
		answer(w, "EnumerationResults", "<Blobs>"+b.String()+"</Blobs>")
	case q.Get("comp") == "block":
		c.mu.blocks[key+q.Get("blockid")] = body
		w.WriteHeader(http.StatusCreated)
	case r.Method == http.MethodPut && exists && r.Header.Get("If-None-Match") == "*":
		refuse(http.StatusConflict, "BlobAlreadyExists")
	case r.Method == http.MethodPut:
		if q.Get("comp") == "blocklist" {
			var list struct{ Latest []string }
			if xml.Unmarshal(body, &list) != nil {
				refuse(http.StatusBadRequest, "InvalidXmlDocument")
				return
			}
			body = nil
			for _, id := range list.Latest {
				body = append(body, c.mu.blocks[key+id]...)
			}
		}
		o = newObject(body, nil)
		o.meta.Set("X-Ms-Meta-Weir_upload", r.Header.Get("X-Ms-Meta-Weir_upload"))
		c.mu.objects[key] = o
		w.WriteHeader(http.StatusCreated)
	case !exists:
		refuse(http.StatusNotFound, "BlobNotFound")
	case r.Method == http.MethodDelete:
		delete(c.mu.objects, key)
		w.WriteHeader(http.StatusAccepted)
	default:
		r.Header.Set("Range", r.Header.Get("X-Ms-Range"))
		w.Header().Set("ETag", `"`+o.etag+`"`)
		w.Header().Set("X-Ms-Meta-Weir_upload", o.meta.Get("X-Ms-Meta-Weir_upload"))
		http.ServeContent(w, r, "", o.modified, bytes.NewReader(o.data))
	}
}
