package jobpage

import (
	"context"
	"net/url"
	"path"
	"strings"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/preview"
	"consort/shared/script"
	"consort/shared/uws"
)

// mainFigure is the figure at the top of a completed script's page. It has an ImageURL or a FrameURL.
type mainFigure struct{ Path, URL, ImageURL, FrameURL string }

// mainFigure returns nil if the job has no figure that can be shown in time. The results still list all files.
func (v *jobView) mainFigure(ctx context.Context, d *jobData) *mainFigure {
	if d.Definition.Script == nil || d.phase() != uws.Completed {
		return nil
	}
	if v.figure != nil {
		return v.figure
	}
	m := v.bestFigure(ctx, d)
	if m == nil {
		return nil
	}

	figure := &mainFigure{
		Path: script.ResultPath(d.Definition.Script.Directory, m.Path),
		URL:  v.path("rest", d.Job.Job.Definition, d.Id, "results", script.FilesResult, m.Path),
	}
	f, err := v.Jobs.OpenListed(d.Job, m)
	query := url.Values{"result": {script.FilesResult}, "path": {m.Path}}
	if p := v.preview(ctx, time.Now().Add(previewTime), f, err, 0, figure.URL, query); p != nil {
		figure.ImageURL = strings.TrimSuffix(galleryImage(p, m), "&size=gallery")
		if p.Document == preview.PDF && p.FrameURL != "" {
			figure.FrameURL = p.FrameURL + "#toolbar=0&navpanes=0&view=Fit"
		}
	}

	if figure.ImageURL != "" || figure.FrameURL != "" {
		v.figure = figure
	}
	return v.figure
}

// bestFigure returns the file with the highest figureRank that the script has written last, or nil.
func (v *jobView) bestFigure(ctx context.Context, d *jobData) (best *command.File) {
	o := d.Output(script.FilesResult)
	if o == nil || o.Stay.IsUnsent() || o.Files > maxListed {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, listTime)
	defer cancel()

	highest := 0
	commandLine := d.ownCommand()
	_ = v.Jobs.Members(ctx, d.Job, o, func(m *command.File) error { // the list of results reports an error
		rank := figureRank(m, commandLine)
		if rank > highest || rank > 0 && rank == highest && m.ModifiedNs > best.ModifiedNs {
			best = m
			highest = rank
		}
		return nil
	})
	return best
}

// figureRank prefers a file that the command names, and then an image to a PDF. A FITS file, which may have no image,
// comes last. The rank is 0 if the file is no figure.
func figureRank(m *command.File, commandLine string) (rank int) {
	switch mediaType := pictureType(m.Path, m.ContentType); {
	case m.IsFolder(), m.Size == 0:
		return 0
	case isFITS(m):
		return 1
	case m.Size > maxPicture:
		return 0
	case strings.HasPrefix(mediaType, "image/"):
		rank = 3
	case preview.DocumentByName(m.Path, m.ContentType) == preview.PDF:
		rank = 2
	default:
		return 0
	}

	if strings.Contains(commandLine, path.Base(m.Path)) {
		rank += 2
	}
	return rank
}
