package jobpage

import (
	"net/url"

	"consort/coordinator/api/page"
	"consort/coordinator/auth"
	"consort/coordinator/command"
)

// stayingView completes the view of a result that the coordinators do not have. It has no preview.
func (v *jobView) stayingView(d *jobData, o *command.Output, r *resultView) *resultView {
	r.Stay = "This result " + o.Stay.Text() + "."
	if o.Collection {
		r.URL = v.path("jobs", d.Id, "results.zip") + "?" + url.Values{"result": {o.Id}}.Encode()
		r.FileName = filesText(o)
	}
	if o.Stay.IsGone() || v.Guard.Allow(v.user, auth.SendResults, auth.Job(d.Job.Job)) != nil {
		r.URL = ""
	} else if !o.Stay.Wanted {
		r.Stay += " Jobs can use it there. If you download it, the site must transfer it first, which can take a " +
			"long time."
	}
	return r
}

// filesText describes a collection.
func filesText(o *command.Output) string {
	text := page.Number(o.Files) + " files"
	if o.Files == 1 {
		text = "1 file"
	}
	if o.Folder {
		text = "folder " + o.FileName + ", " + text
	}
	return text
}
