// Package ui is the page for browsers: one more client of the HTTP API. Its source is in app, and what is
// built of that in dist, which goes into the program; README.md there says how.
package ui

import (
	"bytes"
	"compress/gzip"
	"embed"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"strings"
	"sync"
)

//go:embed all:dist
var built embed.FS

// Root is the path below which the page lies.
const Root = "/ui/"

// policy lets the page use what comes from its own server, and nothing else. Text is never run.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; font-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

type file struct {
	kind  string
	plain []byte
	// small compresses the file at its first request, so that a process starts without that work.
	small func() []byte
}

type handler struct{ files map[string]file }

// Handler answers requests below Root. What is no file is the page itself, which knows its places.
func Handler() http.Handler {
	h := &handler{files: map[string]file{}}
	err := fs.WalkDir(built, "dist", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := built.ReadFile(name)
		if err != nil {
			return err
		}
		f := file{kind: mime.TypeByExtension(path.Ext(name)), plain: data}
		f.small = sync.OnceValue(func() []byte { return compressed(data) })
		h.files[strings.TrimPrefix(name, "dist/")] = f
		return nil
	})
	if err != nil {
		panic("ui: cannot read the embedded files: " + err.Error())
	}
	return h
}

func compressed(data []byte) []byte {
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.BestCompression) // a level that there is
	_, _ = w.Write(data)                                  // a buffer takes all
	_ = w.Close()
	return b.Bytes()
}

// ServeHTTP sends a file. Those in assets have their hash in their name, and never change.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, Root)
	f, ok := h.files[name]
	if !ok {
		if strings.HasPrefix(name, "assets/") {
			http.NotFound(w, r)
			return
		}
		name = "index.html"
		f = h.files["index.html"]
	}
	header := w.Header()
	header.Set("Content-Type", f.kind)
	header.Set("Content-Security-Policy", policy)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cross-Origin-Opener-Policy", "same-origin")
	header.Set("Vary", "Accept-Encoding")
	if strings.HasPrefix(name, "assets/") {
		header.Set("Cache-Control", "public, max-age=31536000, immutable")
	} else {
		header.Set("Cache-Control", "no-cache")
	}
	body := f.plain
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") && len(f.small()) < len(body) {
		header.Set("Content-Encoding", "gzip")
		body = f.small()
	}
	w.WriteHeader(http.StatusOK)
	if r.Method != http.MethodHead {
		_, _ = w.Write(body) // who has gone needs no answer
	}
}
