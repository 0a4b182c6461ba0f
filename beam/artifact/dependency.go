package artifact

import (
	"fmt"
	"strings"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
)

// contentSpec is what a dependency's type payload says about its content.
type contentSpec struct {
	path, url string
	sum       *Hash // nil if no hash is specified
	data      []byte
}

// base returns the last element of the path, or the hash if that element is not a valid file name.
func (w *contentSpec) base(sum Hash) string {
	b := w.path[strings.LastIndexAny(w.path, `/\`)+1:]
	if b == "." || b == ".." || !isName(b) {
		return sum.String()
	}
	return b
}

// parseContentSpec decodes a dependency's type payload.
func parseContentSpec(d *pipepb.ArtifactInformation) (w contentSpec, err error) {
	var text string
	switch d.GetTypeUrn() {
	case urn.ArtifactFile:
		var p pipepb.ArtifactFilePayload
		err = proto.Unmarshal(d.GetTypePayload(), &p)
		w.path, text = p.GetPath(), p.GetSha256()
	case urn.ArtifactURL:
		var p pipepb.ArtifactUrlPayload
		err = proto.Unmarshal(d.GetTypePayload(), &p)
		w.path, w.url, text = p.GetUrl(), p.GetUrl(), p.GetSha256()
	case urn.ArtifactEmbedded:
		var p pipepb.EmbeddedFilePayload
		err = proto.Unmarshal(d.GetTypePayload(), &p)
		w.data = p.GetData()
	}
	if err != nil {
		return w, statusErrorf(codes.InvalidArgument, "cannot decode its type payload")
	}
	if text != "" {
		h, ok := parseHash(text)
		if !ok {
			return w, statusErrorf(codes.InvalidArgument, "its SHA-256 %.80q is not 64 hex digits", text)
		}
		w.sum = &h
	}
	return w, nil
}

// checkRole rejects a staged name that is not a valid path inside the worker's directory.
func checkRole(d *pipepb.ArtifactInformation) error {
	if d.GetRoleUrn() != urn.RoleStagingTo {
		return nil
	}
	var p pipepb.ArtifactStagingToRolePayload
	if err := proto.Unmarshal(d.GetRolePayload(), &p); err != nil {
		return statusErrorf(codes.InvalidArgument, "cannot decode its role payload")
	}
	name := p.GetStagedName()
	bad := !isName(name) || strings.HasPrefix(name, "/") || strings.HasPrefix(name, `\`)
	for part := range strings.FieldsFuncSeq(name, func(r rune) bool { return r == '/' || r == '\\' }) {
		bad = bad || part == ".."
	}
	if bad {
		return statusErrorf(codes.InvalidArgument, "its staged name %.80q is not a path inside the worker's directory", name)
	}
	return nil
}

// isName reports whether s is acceptable as a file name or path.
func isName(s string) bool {
	return s != "" && len(s) <= 1024 && !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r == 0x7f })
}

// describe formats a dependency for error messages.
func describe(d *pipepb.ArtifactInformation) string {
	text := fmt.Sprintf("type %.120q, role %.120q", d.GetTypeUrn(), d.GetRoleUrn())
	if w, err := parseContentSpec(d); err == nil && w.path != "" {
		text += fmt.Sprintf(", %.200q", w.path)
	}
	return text
}
