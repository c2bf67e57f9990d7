package jobpage

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/preview"
	"consort/shared/uws"
)

const (
	maxPreviews = 8 // of one page; the others open on demand
	fewRows     = 8
	manyRows    = 200
	fewMembers  = 10
	manyMembers = 1000
	fewHDUs     = 4
)

// jobResults are the results of a job. A job that has none yet can show its main input.
type jobResults struct {
	Title       string
	Incomplete  bool
	Notes       []string
	Files       []resultView
	DownloadURL string // of all files
	Size        string
}

// resultView is a result with its preview.
type resultView struct {
	ID, Element       string
	Name, Description string
	FileName, Size    string
	URL               string
	ShowURL           string // shows more of it; "" if all is shown
	ShowText          string
	Preview           *filePreview

	Members     []memberView // of a collection
	MoreMembers int64

	// For programs that the script finds by SAMP.
	MessageType, LinkURL string
}

// memberView is a file of a collection, or a folder, which has no URL.
type memberView struct{ Path, URL, Size string }

// filePreview is a preview with the addresses of its images.
type filePreview struct {
	*preview.Preview
	Alt      string
	ImageURL string
	HDUs     []hduView
	MoreHDUs string // "2 more HDUs."
	Rows     string // "8 of 1 209 rows"
}

// hduView is a part of a FITS file.
type hduView struct {
	preview.HDU
	Number   int
	ImageURL string
	Size     string // of an image
	Rows     string // of a table
}

// renderResults returns the results as HTML. It makes them only once for each state of the job.
func (v *jobView) renderResults(ctx context.Context, d *jobData, hasLog bool) (string, error) {
	key := fmt.Sprint(d.ResultsEpoch, d.Phase, d.Incomplete, hasLog, d.Notes())
	if v.resultsOf == key {
		return v.results, nil
	}
	r, err := v.makeResults(ctx, d, hasLog)
	if err != nil {
		return "", err
	}
	for _, note := range d.Notes() {
		r.Notes = append(r.Notes, capitalise(note))
	}
	html, err := v.pages.Render("job", "results", r)
	if err == nil {
		v.resultsOf, v.results = key, html
	}
	return html, err
}

func (v *jobView) makeResults(ctx context.Context, d *jobData, hasLog bool) (*jobResults, error) {
	if d.phase() == uws.Archived {
		return new(jobResults), nil
	}
	until := time.Now().Add(previewTime)
	if d.Results == nil {
		if hasLog || d.phase().Final() {
			return new(jobResults), nil
		}
		return v.mainInput(ctx, until, d), ctx.Err()
	}

	r := &jobResults{Title: "Results", Incomplete: d.Incomplete, DownloadURL: v.path("jobs", d.Id, "results.zip")}
	var total int64
	for i, o := range d.Results.Outputs {
		r.Files = append(r.Files, *v.resultView(ctx, until, d, o, i < maxPreviews || o.Id == v.options.Show))
		total += o.Size
	}
	r.Size = page.Bytes(total)
	return r, ctx.Err()
}

// sendResult answers with one result at length, for a script that replaces it in the page.
func (v *jobView) sendResult(c *fiber.Ctx, d *jobData) error {
	o := d.Output(v.options.Show)
	if o == nil || d.phase() == uws.Archived {
		return httperror.NotFound("the job has no such result")
	}
	ctx, stop := request.ClientContext(c)
	defer stop()
	return v.pages.SendPart(c, "job", "result", v.resultView(ctx, time.Now().Add(previewTime), d, o, true))
}

// resultView returns a result, with a preview if open is set and there is time for it.
func (v *jobView) resultView(
	ctx context.Context, until time.Time, d *jobData, o *command.Output, open bool,
) *resultView {
	r := &resultView{
		ID: o.Id, Element: "result-" + o.Id, Name: o.Id, FileName: o.FileName, Size: page.Bytes(o.Size),
		URL: v.path("rest", d.Job.Job.Definition, d.Id, "results", o.Id), ShowText: "Show",
	}
	if declared := d.Definition.Output(o.Id); declared != nil {
		r.Name, r.Description = cmp.Or(declared.Title, o.Id), declared.Description
	}
	show := "?" + url.Values{"show": {o.Id}}.Encode() + "#" + r.Element
	if o.Collection {
		r.URL = v.path("jobs", d.Id, "results.zip") + "?" + url.Values{"result": {o.Id}}.Encode()
		v.addMembers(ctx, d, o, r, show)
		return r
	}

	rows := fewRows
	if o.Id == v.options.Show {
		rows = manyRows
	}
	if open {
		f, err := v.Jobs.OpenResult(d.Job, o)
		r.Preview = v.preview(ctx, until, f, err, rows, r.URL, url.Values{"result": {o.Id}})
	}
	switch {
	case r.Preview == nil:
		r.ShowURL = show
		if o.Id == v.options.Show {
			r.Preview = noteOnly("The preview took too long. Try again later, or download the file.")
		}
	case r.Preview.Costly && r.Preview.ImageURL == "":
		r.ShowURL = show
	case r.Preview.MoreHDUs != "":
		r.ShowURL = show
	case rows == fewRows && r.Preview.hasMoreRows():
		r.ShowURL, r.ShowText = show, fmt.Sprintf("Show %d", manyRows)
	}
	if r.MessageType = messageType(r.Preview, o.ContentType); r.MessageType != "" {
		r.LinkURL = v.path("jobs", d.Id, "link") + "?" + url.Values{"result": {o.Id}}.Encode()
	}
	return r
}

func (v *jobView) addMembers(ctx context.Context, d *jobData, o *command.Output, r *resultView, show string) {
	r.FileName = page.Number(o.Files) + " files"
	if o.Files == 1 {
		r.FileName = "1 file"
	}
	if o.Folder {
		r.FileName = "folder " + o.FileName + ", " + r.FileName
	}
	n := fewMembers
	if o.Id == v.options.Show {
		n = manyMembers
	}
	ctx, cancel := context.WithTimeout(ctx, listTime)
	defer cancel()
	members, err := firstMembers(ctx, v.Jobs, d.Job, o, n)
	if err != nil {
		r.Preview, r.ShowURL, r.ShowText = v.previewError(ctx, err), show, "Show"
		return
	}
	r.MoreMembers = o.Files
	for _, m := range members {
		if m.IsFolder() {
			r.Members = append(r.Members, memberView{Path: m.Path, Size: "folder"})
			continue
		}
		r.MoreMembers--
		r.Members = append(r.Members, memberView{
			Path: m.Path, Size: page.Bytes(m.Size),
			URL: v.path("rest", d.Job.Job.Definition, d.Id, "results", o.Id, m.Path),
		})
	}
	if r.MoreMembers > 0 && n == fewMembers {
		r.ShowURL, r.ShowText = show, fmt.Sprintf("Show %s", page.Number(min(o.Files, manyMembers)))
	}
}

// errEnough stops the reading of a collection.
var errEnough = errors.New("enough files")

// firstMembers returns at most n members of a collection, without reading its whole list.
func firstMembers(
	ctx context.Context, service *jobs.Service, j *jobs.Job, o *command.Output, n int,
) ([]*command.File, error) {
	var members []*command.File
	err := service.Members(ctx, j, o, func(f *command.File) error {
		if len(members) == n {
			return errEnough
		}
		members = append(members, f)
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return nil, err
	}
	return members, nil
}

// preview makes the preview of a file that was opened, and closes it. It returns nil if there is no time left for it.
func (v *jobView) preview(
	ctx context.Context, until time.Time, f *jobs.File, err error, rows int, fileURL string, image url.Values,
) *filePreview {
	if err != nil {
		return v.previewError(ctx, err)
	}
	defer f.Close()
	limited, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	made, err := makePreview(limited, f, rows)
	if err != nil {
		return v.previewError(ctx, err)
	}

	p := &filePreview{Preview: made, Alt: "Preview of " + f.Name}
	if made.Image != "" && (!made.Costly || rows == manyRows) {
		p.ImageURL = fileURL
	}
	if made.Table != nil {
		formatUnits(made.Table)
		p.Rows = countRows(made.Table)
	}
	if made.FITS != nil {
		hdus := made.FITS.HDUs
		if more := len(hdus) - fewHDUs; more > 0 && rows == fewRows {
			hdus, p.MoreHDUs = hdus[:fewHDUs], fmt.Sprintf("%d more HDUs.", more)
			if more == 1 {
				p.MoreHDUs = "1 more HDU."
			}
		}
		for i, hdu := range hdus {
			p.HDUs = append(p.HDUs, v.hduView(i, hdu, image))
		}
	}
	return p
}

func previewFile(f *jobs.File) preview.File {
	return preview.File{ReaderAt: f, Size: f.Size, Name: f.Name, ContentType: f.ContentType}
}

func (v *jobView) hduView(i int, hdu preview.HDU, image url.Values) hduView {
	h := hduView{HDU: hdu, Number: i}
	if hdu.HasImage {
		image.Set("hdu", strconv.Itoa(i))
		h.ImageURL = v.path("jobs", v.id, "image") + "?" + image.Encode()
	}
	if hdu.Table != nil {
		formatUnits(hdu.Table)
		h.Rows = countRows(hdu.Table)
	}
	if hdu.Kind == "image" {
		h.Size = fmt.Sprintf("%s × %s pixels", page.Number(hdu.Width), page.Number(hdu.Height))
		if hdu.Planes > 1 {
			h.Size += fmt.Sprintf(", first of %s planes", page.Number(hdu.Planes))
		}
	}
	return h
}

func formatUnits(t *preview.Table) {
	for i := range t.Columns {
		t.Columns[i].Unit = page.Unit(t.Columns[i].Unit)
	}
}

func countRows(t *preview.Table) string {
	switch n := int64(len(t.Rows)); {
	case t.Total > n:
		return fmt.Sprintf("%s of %s rows.", page.Number(n), page.Number(t.Total))
	case t.Total < 0 && n == 0:
		return "" // the note has the reason
	case t.More:
		return fmt.Sprintf("The first %s rows.", page.Number(n))
	case n == 1:
		return "1 row."
	default:
		return page.Number(n) + " rows."
	}
}

func (p *filePreview) hasMoreRows() bool {
	if p.Table != nil {
		return p.Table.More
	}
	for _, hdu := range p.HDUs {
		if hdu.Table != nil && hdu.Table.More {
			return true
		}
	}
	return false
}

// messageType returns the SAMP message with which programs load a file, or "".
func messageType(p *filePreview, contentType string) string {
	switch {
	case p == nil:
		return ""
	case p.FITS != nil:
		for _, hdu := range p.FITS.HDUs {
			if hdu.Kind == "image" && hdu.Width > 0 {
				return "image.load.fits"
			}
		}
		return "table.load.fits"
	case p.Table != nil && strings.Contains(contentType, "votable"):
		return "table.load.votable"
	}
	return ""
}

// mainInput shows a preview of the main input, while there are no results. The facts have its name, size and link.
func (v *jobView) mainInput(ctx context.Context, until time.Time, d *jobData) *jobResults {
	for _, in := range d.Spec.Inputs {
		declared := d.Definition.Input(in.Name)
		if in.Sha256 == "" || in.Folder != nil || declared == nil || declared.Usage != "Main" {
			continue
		}
		f, err := v.Jobs.OpenInput(d.Job, in.Name, 0)
		fileURL := v.path("rest", d.Job.Job.Definition, d.Id, "parameters", in.Name)
		file := resultView{Element: "input-" + in.Name}
		file.Preview = v.preview(ctx, until, f, err, fewRows, fileURL, url.Values{"input": {in.Name}})
		return &jobResults{Title: "Preview of " + cmp.Or(in.FileName, in.Name), Files: []resultView{file}}
	}
	return new(jobResults)
}

// getImage answers with an image of a FITS file as PNG.
func (h *Handlers) getImage(c *fiber.Ctx) error {
	j, err := h.readJob(c)
	if err != nil {
		return err
	}
	f, err := h.openImageFile(c, j)
	if err != nil {
		return err
	}
	defer f.Close()
	hdu, _ := strconv.Atoi(c.Query("hdu"))
	stretch := cmp.Or(c.Query("stretch"), "asinh")

	side := preview.MaxSide
	if c.Query("size") == "small" {
		side = smallSide
	}

	options := sha256.Sum256([]byte(fmt.Sprintf("%s %d %s %d", f.SHA256, hdu, stretch, side)))
	etag := `"` + hex.EncodeToString(options[:16]) + `"`
	c.Set(fiber.HeaderETag, etag)
	c.Set(fiber.HeaderCacheControl, "private, max-age=3600")
	if c.Get(fiber.HeaderIfNoneMatch) == etag {
		return c.SendStatus(fiber.StatusNotModified)
	}

	ctx, stop := request.ClientContext(c)
	defer stop()
	var png bytes.Buffer
	err = preview.FITSImage(ctx, &png, previewFile(f), hdu, side, stretch)
	if errors.Is(err, preview.ErrNoImage) && c.Query("hdu") == "" { // many files begin with an empty HDU
		err = preview.FITSImage(ctx, &png, previewFile(f), 1, side, stretch)
	}
	if errors.Is(err, preview.ErrNoImage) || errors.Is(err, preview.ErrStretch) {
		return httperror.NotFound(err.Error())
	}
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderContentType, "image/png")
	return c.Send(png.Bytes())
}

// smallSide is the size in pixels of an image for the table of a sweep.
const smallSide = 96

// openImageFile opens the result or the input that a request names.
func (h *Handlers) openImageFile(c *fiber.Ctx, j *jobs.Job) (*jobs.File, error) {
	if input := c.Query("input"); input != "" {
		return h.Jobs.OpenInput(j, input, 0)
	}
	o := j.Output(c.Query("result"))
	if o == nil {
		return nil, httperror.NotFound("the job has no such file")
	}
	return h.Jobs.OpenResult(j, o)
}
