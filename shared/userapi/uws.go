package userapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"consort/shared/ids"
	"consort/shared/retry"
	"consort/shared/setting"
	"consort/shared/uws"
)

// KeyHeader has a key for each new job. If the server gets the same key again, it returns the existing job.
const KeyHeader = "Idempotency-Key"

// With this header of RFC 7240, UWS refuses a longer run limit than the user's account allows, and does not lower it.
const (
	PreferHeader = "Prefer"
	PreferStrict = "handling=strict"
)

// maxWait is the longest WAIT that the server supports.
const maxWait = 50 * time.Second

// Field is one value of a parameter, or one reference for an input.
type Field struct{ Name, Value string }

// Upload is one file for an input.
type Upload struct {
	Input    string // name of the input
	FileName string
	Content  io.ReaderAt // read again for each try
	Size     int64       // bytes
}

// Folder is the Content of an Upload that is a folder: a tar file with its content. It needs a definition of format 2.
type Folder struct{ io.ReaderAt }

// IsFolder reports whether the upload is a folder.
func (u Upload) IsFolder() bool {
	_, is := u.Content.(Folder)
	return is
}

// Submission is a new job.
type Submission struct {
	Definition string // name, or name@version
	Fields     []Field
	Uploads    []Upload
	Label      string        // label; empty: none
	Duration   time.Duration // zero: the definition's default
	Draft      bool          // do not run the job yet: it stays PENDING
	Reuse      bool          // reuse the results of an earlier job that computed the same
	Notify     string        // mail or webhook when the job is done; empty: nothing
	Priority   int32         // among your jobs, -10 to 10
	Sites      []string      // only at these sites, or at sites with these tags
	AvoidSites []string      // not at these
	Key        string        // see KeyHeader; empty: a new one
	Sources    string        // of a script: a StoredSources.ID

	// Settings can have every setting. One that is given here replaces its field above.
	Settings setting.Values

	AllowRetracted bool // otherwise a retracted input is refused
	// ProjectChecked says that the client decides on StoredSources.Retracted itself, so the server accepts these files.
	ProjectChecked bool

	Transfer UploadOptions // for large files
}

// The fields of UWS for Submission.AllowRetracted and ProjectChecked. No parameter can have these names.
const (
	AllowRetractedField = "ALLOW-RETRACTED"
	ProjectCheckedField = "PROJECT-CHECKED"
)

// Submitted is the response to a Submission.
type Submitted struct {
	ID         string
	Computed   string   // id of an earlier job that computed the same; empty: none
	Retracted  []string // inputs that should not be used, as qualified names
	Deprecated bool     // the version of the definition; Job.DefinitionNotice has the reason
	Warnings   []string // about values that were accepted although they look wrong
}

// WarningHeader has one of Submitted.Warnings, with the escapes of a URL's path.
const WarningHeader = "Consort-Warning"

// Submit creates a job. After ErrInDoubt, it is safe to call Submit again with the same Key: no second job is
// created. Large files are sent first, with Client.Upload.
func (c *Client) Submit(ctx context.Context, s Submission) (Submitted, error) {
	if s.Key == "" {
		s.Key = ids.NewKey()
	}
	err := c.CheckUploads(ctx, &s)
	if err != nil {
		return Submitted{}, err
	}
	if s.Uploads, err = c.sendLargeFiles(ctx, s.Uploads, ResumableFrom, s.Transfer); err != nil {
		return Submitted{}, err
	}
	return c.submitWithFolders(ctx, s)
}

// submitForm sends a submission in one request. If a proxy refuses that, all its files go as resumable uploads.
func (c *Client) submitForm(ctx context.Context, s Submission) (submitted Submitted, err error) {
	form, err := newForm(&s)
	if err != nil {
		return submitted, err
	}

	inDoubt := false
	err = c.do(ctx, c.submitRequest(&s, form, &submitted, &inDoubt))
	if !needsPieces(err, form.length) || len(s.Uploads) == 0 {
		return submitted, withDoubt(err, inDoubt)
	}
	if s.Uploads, err = c.sendLargeFiles(ctx, s.Uploads, 1, s.Transfer); err == nil {
		form, err = newForm(&s)
	}
	if err == nil {
		err = c.doAnySize(ctx, c.submitRequest(&s, form, &submitted, &inDoubt), form.fieldBytes)
	}
	return submitted, withDoubt(err, inDoubt)
}

func (c *Client) submitRequest(s *Submission, form *form, submitted *Submitted, inDoubt *bool) *request {
	return &request{
		method: http.MethodPost, path: "/rest/" + url.PathEscape(s.Definition), repeatable: true,
		header: http.Header{"Content-Type": {form.contentType}, KeyHeader: {s.Key}, PreferHeader: {PreferStrict}},
		body:   form.reader, length: form.length, inDoubt: inDoubt,
		consume: func(resp *http.Response) error {
			location, err := resp.Location()
			if err != nil {
				return fmt.Errorf("%s returned %d without the URL of the new job: is it a Consort server?",
					c.base, resp.StatusCode)
			}
			if submitted.ID = path.Base(location.Path); !ids.ValidJob(submitted.ID) {
				return fmt.Errorf("%s redirected to %.200q, which is not a job: is it a Consort server?", c.base, location)
			}
			submitted.Computed, submitted.Retracted = computed(resp.Header), retracted(resp.Header)
			submitted.Deprecated = resp.Header.Get(DeprecatedHeader) != ""
			submitted.Warnings = headerTexts(resp.Header, WarningHeader)
			return nil
		},
	}
}

func headerTexts(header http.Header, name string) []string {
	var all []string
	for _, escaped := range header.Values(name) {
		if text, err := url.PathUnescape(escaped); err == nil {
			all = append(all, text)
		}
	}
	return all
}

// computed returns the id of the job in the Link header with RelComputed.
func computed(header http.Header) string {
	for _, target := range links(header, RelComputed) {
		if id := path.Base(target); ids.ValidJob(id) {
			return id
		}
	}
	return ""
}

// retracted returns the inputs in the Link headers with RelRetracted.
func retracted(header http.Header) []string {
	var entities []string
	for _, target := range links(header, RelRetracted) {
		if u, err := url.Parse(target); err == nil && u.Query().Get("ID") != "" {
			entities = append(entities, u.Query().Get("ID"))
		}
	}
	return entities
}

// links returns the URLs of all Link headers with a relation. The server sends one header for each link.
func links(header http.Header, relation string) []string {
	var targets []string
	for _, link := range header.Values("Link") {
		target, parameters, ok := strings.Cut(strings.TrimPrefix(link, "<"), ">")
		if ok && strings.Contains(parameters, `rel="`+relation+`"`) {
			targets = append(targets, target)
		}
	}
	return targets
}

// Ref identifies a job by the two parts of its UWS URL.
type Ref struct{ Definition, ID string }

// Ref returns the reference to the job.
func (j *Job) Ref() Ref { return Ref{j.Definition, j.ID} }

// Ref returns the reference to the job.
func (j *Summary) Ref() Ref { return Ref{j.Definition, j.ID} }

func (r Ref) path() string {
	return "/rest/" + url.PathEscape(r.Definition) + "/" + url.PathEscape(r.ID)
}

// Run starts a job that is PENDING or HELD.
func (c *Client) Run(ctx context.Context, job Ref) error {
	tries, err := c.setField(ctx, job, "PHASE", "RUN")
	// If the response to the first try was lost, the second try fails because the job is already running.
	if tries > 1 && isStatus(err, http.StatusForbidden) {
		now, readErr := c.UWSJob(ctx, job, uws.Wait{})
		if readErr == nil && now.Phase != uws.Pending && now.Phase != uws.Held {
			return nil
		}
	}
	return err
}

// Abort ends a job. It has no effect on a job that has ended.
func (c *Client) Abort(ctx context.Context, job Ref) error {
	_, err := c.setField(ctx, job, "PHASE", "ABORT")
	return err
}

// SetDestruction sets when the files of a job are deleted. The server chooses an earlier time if the definition of the
// job does not allow such a late one.
func (c *Client) SetDestruction(ctx context.Context, job Ref, t time.Time) error {
	_, err := c.setField(ctx, job, setting.DestroyField, uws.FormatTime(t))
	return err
}

func (c *Client) setField(ctx context.Context, job Ref, field, value string) (tries int, err error) {
	f := textForm(url.Values{field: {value}})
	r := &request{
		method: http.MethodPost, path: job.path() + "/" + strings.ToLower(field), repeatable: true,
		header: http.Header{"Content-Type": {f.contentType}}, body: f.reader, length: f.length,
	}
	err = c.do(ctx, r)
	return r.tries, err
}

// Delete deletes a job and its files.
func (c *Client) Delete(ctx context.Context, job Ref) error {
	r := &request{method: http.MethodDelete, path: job.path(), repeatable: true}
	err := c.do(ctx, r)
	if r.tries > 1 && IsNotFound(err) {
		return nil // an earlier try deleted the job, but its response was lost
	}
	return err
}

func isStatus(err error, status int) bool {
	var p *Problem
	return errors.As(err, &p) && p.Status == status
}

// UWSJob returns the UWS document of a job. With wait, the server answers when the phase changes, or after the given
// time.
func (c *Client) UWSJob(ctx context.Context, job Ref, wait uws.Wait) (*uws.Job, error) {
	query := url.Values{}
	if wait.Seconds != 0 {
		query.Set("WAIT", strconv.Itoa(wait.Seconds))
	}
	if wait.Phase != "" {
		query.Set("PHASE", string(wait.Phase))
	}
	var doc *uws.Job
	err := c.do(ctx, &request{
		method: http.MethodGet, path: job.path(), query: query, repeatable: true,
		header: http.Header{"Accept": {"text/xml, application/xml, " + ProblemType}},
		consume: func(resp *http.Response) (err error) {
			doc, err = uws.ParseJob(resp.Body)
			return err
		},
	})
	return doc, err
}

// DefaultOutage is how long Wait continues while the server does not answer.
const DefaultOutage = 5 * time.Minute

// WaitOptions are the options of Wait.
type WaitOptions struct {
	// Every is the interval between requests while the phase stays the same, 1 s to 50 s. Zero: 50 s.
	Every time.Duration
	// Outage is how long Wait continues while the server does not answer. Zero: DefaultOutage.
	Outage time.Duration
	// Update is called with each document. It may be nil.
	Update func(*uws.Job)
	// Trouble is called when the server does not answer. It may be nil.
	Trouble func(error)
}

// Wait waits until a job has ended, or is HELD and needs its user. It returns the last document. If the server never
// answered, Wait returns at the first error.
func (c *Client) Wait(ctx context.Context, job Ref, o WaitOptions) (*uws.Job, error) {
	every, outage := min(max(o.Every, time.Second), maxWait), o.Outage
	if o.Every == 0 {
		every = maxWait
	}
	if outage == 0 {
		outage = DefaultOutage
	}

	var last *uws.Job
	lastAnswer := time.Now()
	pause := retry.Backoff{First: time.Second, Max: 10 * time.Second}
	for {
		var wait uws.Wait
		if last != nil {
			wait = uws.Wait{Seconds: int(every / time.Second), Phase: last.Phase}
		}
		start := time.Now()
		doc, err := c.UWSJob(ctx, job, wait)

		if err != nil {
			if last == nil || !IsTemporary(err) || time.Since(lastAnswer) > outage {
				return last, err
			}
			if o.Trouble != nil {
				o.Trouble(err)
			}
			if err := pause.Wait(ctx, 0); err != nil {
				return last, err
			}
			continue
		}

		lastAnswer = time.Now()
		if o.Update != nil {
			o.Update(doc)
		}
		if doc.Phase.Settled() {
			return doc, nil
		}

		// The server can answer at once without a change: in phases without WAIT, and when it is busy.
		if last != nil && doc.Phase == last.Phase && time.Since(start) < time.Second {
			if err := pause.Wait(ctx, 0); err != nil {
				return doc, err
			}
		} else {
			pause.Reset()
		}
		last = doc
	}
}
