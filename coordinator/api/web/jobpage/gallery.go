package jobpage

import (
	"context"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"consort/coordinator/api/page"
	"consort/coordinator/command"
	"consort/coordinator/preview"
	"consort/shared/definition"
)

const (
	maxPicture  = 16 << 20 // bytes of a picture in a gallery; a browser loads all of it
	gallerySide = 320      // pixels of the picture of a FITS image
)

// pictureView is a file of a collection in its gallery.
type pictureView struct{ Name, Path, URL, ImageURL, Size string }

// addMember adds a file of a collection: to the gallery if it is a picture and there is time to check that, or else to
// the list.
func (v *jobView) addMember(ctx context.Context, until time.Time, d *jobData, r *resultView, m *command.File) {
	size := page.Bytes(m.Size)
	member := memberView{Path: m.Path, Size: size, URL: v.path("rest", d.Job.Job.Definition, d.Id, "results", r.ID, m.Path)}
	query := url.Values{"result": {r.ID}, "path": {m.Path}}
	if kind := preview.DocumentByName(m.Path, m.ContentType); kind != "" {
		member.ViewURL = v.path("jobs", d.Id, "view") + "?" + query.Encode()
	}
	if !mayBePicture(m) || time.Now().After(until) {
		r.Members = append(r.Members, member)
		return
	}

	f, err := v.Jobs.OpenListed(d.Job, m)
	picture := pictureView{Name: path.Base(m.Path), Path: m.Path, URL: member.URL, Size: size}
	if p := v.preview(ctx, until, f, err, 0, member.URL, query); p != nil {
		picture.ImageURL = galleryImage(p, m)
	}
	if picture.ImageURL == "" {
		r.Members = append(r.Members, member)
	} else {
		r.Pictures = append(r.Pictures, picture)
	}
}

func mayBePicture(m *command.File) bool {
	return isFITS(m) || strings.HasPrefix(pictureType(m.Path, m.ContentType), "image/") && m.Size <= maxPicture
}

func isFITS(m *command.File) bool {
	return strings.HasSuffix(pictureType(m.Path, m.ContentType), "/fits") || strings.HasSuffix(definition.TypeByEnding(m.Path), "/fits")
}

// galleryImage returns the address of the picture of a file, or "". Browsers show SVG only under its own media type.
func galleryImage(p *filePreview, m *command.File) string {
	if i := slices.IndexFunc(p.HDUs, func(h hduView) bool { return h.ImageURL != "" }); i >= 0 {
		return p.HDUs[i].ImageURL + "&size=gallery"
	}
	if strings.HasSuffix(p.Image, "+xml") && definition.BareType(m.ContentType) != p.Image {
		return ""
	}
	return p.ImageURL
}

// addIndex shows a collection that is a report: it has an index.html in the folder that contains all its files.
func (v *jobView) addIndex(ctx context.Context, until time.Time, d *jobData, o *command.Output, r *resultView) {
	if o.Files > maxListed || time.Now().After(until) {
		return
	}
	var index *command.File
	depth := -1
	err := v.Jobs.Members(ctx, d.Job, o, func(m *command.File) error {
		if n := strings.Count(m.Path, "/"); !m.IsFolder() && (depth < 0 || n < depth) {
			index, depth = nil, n
		}
		if strings.Count(m.Path, "/") == depth && path.Base(m.Path) == "index.html" {
			index = m
		}
		return nil
	})
	if err == nil && index != nil {
		rows := fewRows
		if o.Id == v.options.Show {
			rows = manyRows
		}
		f, err := v.Jobs.OpenListed(d.Job, index)
		r.Preview = v.preview(ctx, until, f, err, rows, "", url.Values{"result": {o.Id}, "path": {index.Path}})
	}
}
