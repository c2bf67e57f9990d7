package jobpage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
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
	"consort/shared/sweep"
	"consort/shared/uws"
)

const (
	maxPreviews = 8 // of one page; the others open on demand
	fewRows     = 8
	manyRows    = 200
	fewMembers  = 10
	manyMembers = 1000
	maxListed   = 10_000 // files of a collection whose whole list is read
	fewHDUs     = 4
)

// jobResults are the results of a job. A job that has none yet can show its main input.
type jobResults struct {
	Title       string
	Incomplete  bool
	Notes       []string
	Files       []resultView
	DownloadURL string // of all files
	InPlace     string // the directory at its site in which the job has left its files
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
	Stay              string // where it is, if the coordinators do not have it

	Pictures    []pictureView // of a collection
	Members     []memberView  // its other files
	MoreMembers int64

	Sending *sending   // nil if no program can load it
	Next    *nextCodes // nil if no code can use it
}

// memberView is a file of a collection, or a folder, which has no URL.
type memberView struct {
	Path, URL, Size string
	ViewURL         string // shows a document
}

// filePreview is a preview with the addresses of its images.
type filePreview struct {
	*preview.Preview
	Alt      string
	ImageURL string
	PlotURL  string
	FrameURL string // of a document
	HDUs     []hduView
	MoreHDUs string // "2 more HDUs."
	Rows     string // "8 of 1 209 rows"
}

// hduView is a part of a FITS file.
type hduView struct {
	preview.HDU
	Number   int
	ImageURL string
	PlotURL  string
	Sending  *sending
	Size     string // of an image
	Rows     string // of a table
}

// renderResults returns the results as HTML. It makes them only once for each state of the job.
func (v *jobView) renderResults(ctx context.Context, d *jobData, hasLog bool) (string, error) {
	key := fmt.Sprint(d.ResultsEpoch, d.Phase, d.Incomplete, hasLog, d.Notes())
	if unsent := jobs.Unsent(d.Id, d.Results.GetOutputs()...); len(unsent) > 0 {
		key += fmt.Sprint(d.Version)
	}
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
	if own := d.Definition.OwnSite(); own.InPlace != nil {
		r.InPlace = own.Name + ":" + strings.TrimPrefix(own.InPlace.Directory, own.Name+":")
		r.DownloadURL = ""
	}
	var total int64
	for i, o := range d.Results.Outputs {
		r.Files = append(r.Files, *v.resultView(ctx, until, d, o, i < maxPreviews || o.Id == v.options.Show))
		total += o.Size
	}
	if d.IsOnlyPublic() && len(r.Files) == 0 {
		return new(jobResults), nil // the head says why
	}
	if r.Size = page.Bytes(total); len(jobs.Unsent(d.Id, d.Results.Outputs...)) > 0 {
		r.DownloadURL = "" // one click must not move terabytes
	}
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
	r.Next = v.nextCodes(d, o)
	if o.Stay.IsUnsent() {
		return v.stayingView(d, o, r)
	}
	show := d.url + "?" + url.Values{"show": {o.Id}}.Encode() + "#" + r.Element
	if o.Collection {
		r.URL = v.path("jobs", d.Id, "results.zip") + "?" + url.Values{"result": {o.Id}}.Encode()
		if !open {
			until = time.Time{}
		}
		v.addMembers(ctx, until, d, o, r, show)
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
	case r.Preview.Costly && r.Preview.ImageURL == "" && r.Preview.FrameURL == "":
		r.ShowURL = show
	case r.Preview.MoreHDUs != "":
		r.ShowURL = show
	case rows == fewRows && r.Preview.hasMoreRows():
		r.ShowURL, r.ShowText = show, fmt.Sprintf("Show %d", manyRows)
	}
	v.addSending(r, o.Size)
	return r
}

// addMembers lists the first files of a collection. It makes previews of them until a time.
func (v *jobView) addMembers(
	ctx context.Context, until time.Time, d *jobData, o *command.Output, r *resultView, show string,
) {
	r.FileName = filesText(o)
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
	v.addIndex(ctx, until, d, o, r)
	r.MoreMembers = o.Files
	for _, m := range members {
		if m.IsFolder() {
			r.Members = append(r.Members, memberView{Path: m.Path, Size: "folder"})
			continue
		}
		r.MoreMembers--
		v.addMember(ctx, until, d, r, m)
	}
	if r.MoreMembers > 0 && n == fewMembers {
		r.ShowURL, r.ShowText = show, fmt.Sprintf("Show %s", page.Number(min(o.Files, manyMembers)))
	} else if n == fewMembers && (time.Now().After(until) && slices.ContainsFunc(members, mayBePicture) ||
		r.Preview != nil && r.Preview.Costly) {
		r.ShowURL = show
	}
}

// errEnough stops the reading of a collection.
var errEnough = errors.New("enough files")

// firstMembers returns the first n members of a collection, with fig2 before fig10. Of a long list it reads only n.
func firstMembers(
	ctx context.Context, service *jobs.Service, j *jobs.Job, o *command.Output, n int,
) ([]*command.File, error) {
	compare := func(a, b *command.File) int {
		return slices.CompareFunc(strings.Split(a.Path, "/"), strings.Split(b.Path, "/"), sweep.CompareNames)
	}
	var members []*command.File
	err := service.Members(ctx, j, o, func(f *command.File) error {
		if len(members) == n && o.Files > maxListed {
			return errEnough
		}
		if len(members) < n || compare(f, members[n-1]) < 0 {
			at, _ := slices.BinarySearchFunc(members, f, compare)
			members = slices.Insert(members, at, f)[:min(len(members)+1, n)]
		}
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
	made, err := makePreview(limited, previewFile(f), rows)
	if err != nil {
		return v.previewError(ctx, err)
	}

	p := &filePreview{Preview: made, Alt: "Preview of " + f.Name}
	if made.Image != "" && (!made.Costly || rows == manyRows) {
		p.ImageURL = fileURL
	}
	if made.Document != "" && (!made.Costly || rows == manyRows) {
		p.FrameURL = v.path("jobs", v.id, "view") + "?" + image.Encode()
	}
	if made.HasPlot {
		p.PlotURL = v.path("jobs", v.id, "plot") + "?" + image.Encode()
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
	image.Set("hdu", strconv.Itoa(i))
	if hdu.HasImage {
		h.ImageURL = v.path("jobs", v.id, "image") + "?" + image.Encode()
	}
	if hdu.HasPlot {
		h.PlotURL = v.path("jobs", v.id, "plot") + "?" + image.Encode()
	}
	if hdu.Table != nil {
		formatUnits(hdu.Table)
		h.Rows = countRows(hdu.Table)
	}
	if hdu.Kind == "image" {
		h.Size = fmt.Sprintf("%s × %s pixels", page.Number(hdu.Width), page.Number(hdu.Height))
		switch {
		case hdu.Planes > 1 && hdu.HasImage:
			h.Size += fmt.Sprintf(", plane %s of %s", page.Number(hdu.Plane+1), page.Number(hdu.Planes))
		case hdu.Planes > 1 && hdu.HasPlot && hdu.Width*hdu.Height > 1:
			h.Size += fmt.Sprintf(", first of %s planes", page.Number(hdu.Planes))
		case hdu.Planes > 1:
			h.Size += fmt.Sprintf(", %s planes", page.Number(hdu.Planes))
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

// mainInput shows a preview of the main input, while there are no results. The facts have its name, size and link.
func (v *jobView) mainInput(ctx context.Context, until time.Time, d *jobData) *jobResults {
	for _, in := range d.Spec.Inputs {
		declared := d.Definition.Input(in.Name)
		if in.Sha256 == "" || in.Folder != nil || in.Stayed || declared == nil || declared.Usage != "Main" {
			continue
		}
		f, err := v.Jobs.OpenInput(ctx, d.Job, in.Name, 0)
		fileURL := v.path("rest", d.Job.Job.Definition, d.Id, "parameters", in.Name)
		file := resultView{Element: "input-" + in.Name}
		file.Preview = v.preview(ctx, until, f, err, fewRows, fileURL, url.Values{"input": {in.Name}})
		return &jobResults{Title: "Preview of " + cmp.Or(in.FileName, in.Name), Files: []resultView{file}}
	}
	return new(jobResults)
}
