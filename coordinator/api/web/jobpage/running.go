package jobpage

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/running"
	"consort/shared/definition"
	"consort/shared/userapi"
)

const (
	newestImages = 4
	newestFiles  = 6 // on the job's page

	// The page asks again after refreshPause, or later if its images would need more than refreshRate in bytes per second.
	refreshPause = 5 * time.Second
	refreshRate  = 512 << 10
)

// runningView is what a job uses and has written at the moment.
type runningView struct {
	JobURL, FilesURL string
	Use              *userapi.RunningUse
	Images           []writtenView
	Files            []writtenView
	More             int
	Problem          string
	Pause            time.Duration
}

type writtenView struct {
	userapi.RunningFile
	URL, ImageURL string
}

// watchURL returns the address from which the page's script gets a runningView, or "".
func (v *jobView) watchURL(d *jobData) string {
	if !running.IsRunning(d.Job) {
		return ""
	}
	return v.path("jobs", v.id, "files")
}

// getRunning answers with a part of the job's page, or with a page of all files, which also works without scripts.
func (h *Handlers) getRunning(c *fiber.Ctx) error {
	v, err := h.newJobView(c)
	if err != nil {
		return err
	}
	j, err := h.readJob(c)
	if page.WantsPart(c) && (err != nil || !running.IsRunning(j)) { // the live updates show what has happened
		return c.SendStatus(fiber.StatusNoContent)
	}
	if err != nil {
		return err
	}
	if !running.IsRunning(j) {
		return page.SeeOther(c, v.path("jobs", v.id))
	}

	ctx, stop := request.ClientContext(c)
	defer stop()
	view := v.lookAt(ctx, j)
	if !page.WantsPart(c) {
		return h.pages.Send(c, "running", page.Page{Title: "Files so far", Section: "jobs", Content: view})
	}
	if extra := len(view.Files) - newestFiles; extra > 0 {
		view.Files = view.Files[:newestFiles]
		view.More += extra
		view.FilesURL = v.path("jobs", v.id, "files")
	}
	return h.pages.SendPart(c, "running", "watched", view)
}

func (v *jobView) lookAt(ctx context.Context, j *jobs.Job) *runningView {
	view := &runningView{JobURL: v.path("jobs", v.id), Pause: refreshPause}
	var measuring sync.WaitGroup
	defer measuring.Wait()
	measuring.Go(func() { view.Use, _ = v.Running.Use(ctx, v.user, j) }) // the list names a problem of the site

	list, err := v.Running.Files(ctx, v.user, j, "")
	if err != nil {
		view.Problem = httperror.Classify(err).Message
		return view
	}
	view.More = list.More
	for _, f := range list.Files {
		address := v.path("jobs", v.id, "snapshot") // the visitors of a link cannot use the JSON API
		view.Files = append(view.Files, writtenView{RunningFile: f, URL: address + "?path=" + url.QueryEscape(f.Path)})
	}
	v.addImages(ctx, j, view)
	return view
}

// addImages takes the snapshots of the newest images, so that the browser finds them at once.
func (v *jobView) addImages(ctx context.Context, j *jobs.Job, view *runningView) {
	var bytes int64
	for _, f := range imagesAmong(view.Files) {
		snapshot, err := v.Running.Take(ctx, v.user, j, f.RunningFile)
		if errors.Is(err, running.ErrNoFile) { // the job has just removed it
			continue
		}
		if err != nil {
			view.Problem = httperror.Classify(err).Message
			break
		}
		f.RunningFile = userapi.RunningFile(snapshot.WrittenFile)
		bytes += f.Size

		query := url.Values{"snapshot": {snapshot.SHA256}}
		address := v.path("jobs", v.id, "snapshot") + "?" + query.Encode()
		opened, err := v.Running.Open(ctx, snapshot)
		if p := v.preview(ctx, time.Now().Add(previewTime), opened, err, 0, address, query); p != nil {
			f.ImageURL = strings.TrimSuffix(galleryImage(p, asMember(f)), "&size=gallery")
		}
		if f.ImageURL != "" {
			view.Images = append(view.Images, f)
		}
	}
	view.Pause = max(refreshPause, time.Duration(bytes/refreshRate)*time.Second)
}

// imagesAmong chooses the newest images, and figures before FITS files. Their order by path keeps them in their places.
func imagesAmong(newestFirst []writtenView) []writtenView {
	var figures, fits []writtenView
	for _, f := range newestFirst {
		switch m := asMember(f); {
		case f.Size == 0 || f.Size > maxPicture || !mayBePicture(m):
		case strings.HasSuffix(m.ContentType, "/fits"):
			fits = append(fits, f)
		default:
			figures = append(figures, f)
		}
	}
	chosen := append(figures, fits...)
	chosen = chosen[:min(len(chosen), newestImages)]
	slices.SortFunc(chosen, func(a, b writtenView) int { return strings.Compare(a.Path, b.Path) })
	return chosen
}

func asMember(f writtenView) *command.File {
	return &command.File{Path: f.Path, Size: f.Size, ContentType: definition.TypeByEnding(f.Path)}
}

func (h *Handlers) getSnapshot(c *fiber.Ctx) error {
	j, err := h.readJob(c)
	if err != nil {
		return err
	}
	if c.Query("snapshot") == "" {
		err := response.SendSnapshot(c, h.Running, j)
		if errors.Is(err, running.ErrOnItsWay) {
			c.Set("Refresh", "2")
		}
		return err
	}
	f, err := h.openSnapshot(c, j)
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderCacheControl, "private, max-age=3600")
	return response.SendFile(c, f)
}

func (h *Handlers) openSnapshot(c *fiber.Ctx, j *jobs.Job) (*jobs.File, error) {
	snapshot, err := h.Running.Find(request.Context(c), j, c.Query("snapshot"))
	if err != nil {
		return nil, err
	}
	return h.Running.Open(request.Context(c), snapshot)
}
