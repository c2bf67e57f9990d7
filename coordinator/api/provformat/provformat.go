// Package provformat has the formats in which provenance is sent: their names, their media types, and how a graph is
// written. All APIs use it, so that they offer the same formats.
package provformat

import (
	"context"
	"fmt"
	"io"
	"mime"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/response"
	"consort/shared/meter"
	"consort/shared/prov"
	"consort/shared/prov/picture"
)

// Format is a format of provenance.
type Format struct {
	Name string // the value of RESPONSEFORMAT
	// ResultID is the id of the UWS result in this format. It is also an address below the job.
	ResultID string
	// MediaTypes are the names in Accept headers. The first one is the Content-Type.
	MediaTypes []string
	// Extension of a file in this format, with its dot.
	Extension string
	// write is nil for RO-Crate, which needs more than a graph.
	write func(io.Writer, *prov.Graph, Options) error
}

// Names of the formats that are not text.
const (
	SVG     = "PROV-SVG"
	PNG     = "PROV-PNG"
	ROCrate = "RO-CRATE"
)

// Options are the options for writing a graph. Each format uses some of them.
type Options struct {
	Model      prov.Model
	Direction  string // of a picture: LR, RL, TB, BT
	Attributes bool   // show notes with attributes in a picture
	Title      string // of a picture
	Focus      []prov.QName
	// Link returns the address to which a node of a picture links.
	Link func(prov.QName) string
}

var formats = append(documentFormats(),
	Format{
		Name: SVG, ResultID: "provsvg", Extension: ".svg", write: drawWith(picture.WriteSVG),
		// Browsers request text/html, and people can read a picture.
		MediaTypes: []string{"image/svg+xml", "text/html", "application/xhtml+xml"},
	},
	Format{
		Name: PNG, ResultID: "provpng", Extension: ".png", write: drawWith(picture.WritePNG),
		MediaTypes: []string{"image/png"},
	},
	Format{Name: ROCrate, ResultID: "rocrate", Extension: ".crate.zip", MediaTypes: []string{"application/zip"}},
)

// documentFormats returns the formats of package prov. PROV-JSON comes first because it is the default.
func documentFormats() []Format {
	var list []Format
	for _, f := range prov.Formats() {
		format := Format{
			Name: f.Name, ResultID: "prov" + f.Suffix, MediaTypes: f.MediaTypes, Extension: f.Extension,
			write: func(w io.Writer, g *prov.Graph, o Options) error { return f.Write(w, g, o.Model) },
		}
		if f.Name == "PROV-JSON" {
			list = append([]Format{format}, list...)
			continue
		}
		list = append(list, format)
	}
	return list
}

func drawWith(draw func(io.Writer, *prov.Graph, picture.Options) error) func(io.Writer, *prov.Graph, Options) error {
	return func(w io.Writer, g *prov.Graph, o Options) error {
		return draw(w, g, picture.Options{
			Direction: picture.Direction(o.Direction), Attributes: o.Attributes, Model: picture.Model(o.Model),
			Title: o.Title, Focus: o.Focus, Link: o.Link,
		})
	}
}

// All returns the formats. The default comes first.
func All() []Format { return formats }

// Default returns the format PROV-JSON.
func Default() Format { return formats[0] }

// ByName returns the format with a name or media type, in any case (DALI 1.1, section 3.4.3).
func ByName(text string) (Format, bool) {
	for _, f := range formats {
		if strings.EqualFold(f.Name, text) || f.hasMediaType(text) {
			return f, true
		}
	}
	return Format{}, false
}

// hasMediaType reports whether the format has a media type. It ignores parameters such as charset.
func (f Format) hasMediaType(text string) bool {
	wanted := baseMediaType(text)
	return wanted != "" && slices.ContainsFunc(f.MediaTypes, func(m string) bool { return baseMediaType(m) == wanted })
}

// baseMediaType returns a media type in lower case without its parameters, or "" if it is malformed.
func baseMediaType(text string) string {
	media, _, err := mime.ParseMediaType(text)
	if err != nil || !strings.Contains(media, "/") {
		return ""
	}
	return media
}

// Names returns the values that RESPONSEFORMAT can have.
func Names() []string {
	var names []string
	for _, f := range formats {
		names = append(names, f.Name)
	}
	return names
}

// ContentType returns the media type for the header of that name.
func (f Format) ContentType() string { return f.MediaTypes[0] }

// Send answers with a graph in any format except RO-Crate; for that, use Crates. name is the file name without
// extension. Send stops when ctx ends, and does not use the graph after it returns.
func (f Format) Send(ctx context.Context, c *fiber.Ctx, g *prov.Graph, name string, o Options) error {
	hold := meter.NewHold(ctx)
	defer hold.Release()
	if err := hold.AddAtMost(f.drawingMemory(g)); err != nil {
		return err
	}
	document, err := response.NewDocument(ctx, c, func(w io.Writer) error { return f.write(w, g, o) })
	if err != nil {
		return drawingError(err)
	}
	f.SetHeaders(c, name)
	return document.Send(c)
}

// pngMemory is the memory in bytes for the largest PNG picture, whose size is known only while it is drawn.
const pngMemory = 80 << 20

func (f Format) drawingMemory(g *prov.Graph) int {
	switch f.Name {
	case SVG:
		return picture.Memory(g)
	case PNG: // the nodes are free before the pixels are needed
		return max(picture.Memory(g), pngMemory)
	}
	return 0
}

// SetHeaders sets the headers of an answer in this format. name is the file name without extension.
func (f Format) SetHeaders(c *fiber.Ctx, name string) {
	c.Set(fiber.HeaderContentType, f.ContentType())
	how := "inline"
	if f.Name == ROCrate {
		how = "attachment"
	}
	c.Set(fiber.HeaderContentDisposition, fmt.Sprintf(`%s; filename="%s%s"`, how, cleanHeaderName(name), f.Extension))
	c.Set(fiber.HeaderContentSecurityPolicy, "default-src 'none'")
}

// cleanHeaderName replaces the characters of a name that a quoted header value cannot contain.
func cleanHeaderName(name string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("._-", r) {
			return r
		}
		return '_'
	}, name)
}

// drawingError turns errors that the client can avoid into 400.
func drawingError(err error) error {
	if isPictureLimit(err) {
		return httperror.BadRequest(err.Error() + "; request " + SVG + ", or fewer records")
	}
	return err
}

// ShortName returns the ResultID without "prov": json, svg … and rocrate.
func (f Format) ShortName() string { return strings.TrimPrefix(f.ResultID, "prov") }

// IsPicture reports whether the format is for people, who see a sweep as one step.
func (f Format) IsPicture() bool { return f.Name == SVG || f.Name == PNG }
