package userapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/shared/config"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// MinPrefix is the minimum length of a shortened job id for FindJob.
const MinPrefix = 4

// Limits of FindJob.
const (
	maxSearch       = 20_000 // jobs that it reads of each list
	maxPage         = 500    // jobs in one answer
	minServerSearch = 8      // characters of an id by which the server can search
)

// ErrAmbiguous is returned if several jobs match a shortened id.
var ErrAmbiguous = errors.New("several jobs match")

// getJSON sends a GET request to the JSON API and decodes the response.
func (c *Client) getJSON(ctx context.Context, path string, query url.Values, into any) error {
	return c.do(ctx, &request{
		method: http.MethodGet, path: APIPrefix + path, query: query, repeatable: true,
		header:  http.Header{"Accept": {"application/json, application/problem+json"}},
		consume: c.decodeInto(into),
	})
}

func (c *Client) decodeInto(into any) func(*http.Response) error {
	return func(resp *http.Response) error {
		if media, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type")); media != "application/json" {
			return fmt.Errorf("%s responded with %.80q instead of JSON: is it a Consort server?",
				c.base, resp.Header.Get("Content-Type"))
		}
		body, err := readBounded(resp.Body)
		if err != nil {
			return err
		}
		d := json.NewDecoder(bytes.NewReader(body))
		d.UseNumber()
		if err := d.Decode(into); err != nil {
			return fmt.Errorf("read the response of %s: %w", c.base, err)
		}
		return nil
	}
}

func readBounded(r io.Reader) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(r, maxJSON+1))
	if err != nil {
		return nil, err
	}
	if len(body) > maxJSON {
		return nil, fmt.Errorf("the response is larger than %d MiB", maxJSON>>20)
	}
	return body, nil
}

// Version returns the version of the server.
func (c *Client) Version(ctx context.Context) (*Version, error) {
	v := new(Version)
	return v, c.getJSON(ctx, "/version", nil, v)
}

// Job returns the job with that id. See FindJob for shortened ids.
func (c *Client) Job(ctx context.Context, id string) (*Job, error) {
	j := new(Job)
	return j, c.getJSON(ctx, "/jobs/"+url.PathEscape(id), nil, j)
}

// JobQuery selects jobs. A zero field matches all jobs.
type JobQuery struct {
	Definition    string    // name, or name@version
	Phases        []string  // any of these
	After, Before time.Time // of the creation
	Label         string    // the whole label; * matches any text
	Input         string    // the file name of an input, or the name of the input; * matches any text
	Parameters    []string  // NAME=VALUE; the job has all of these
	Site          string    // of the newest attempt
	Owner         string    // for operators; others see only their own jobs
	Shared        bool      // jobs of others that are shared with the user, instead of the own ones
	Search        string    // words of the label, the code or names of input files; or the start of a job id or SHA-256
	Limit         int       // jobs in one page, 1 to 500; 0: the server's default
	Cursor        string    // JobList.Next of the previous page
}

// ParseTimeOrAge reads the value of the filters after and before: a time, or how long before now it was.
func ParseTimeOrAge(text string, now time.Time) (time.Time, error) {
	if t, err := uws.ParseTime(text); err == nil && !t.IsZero() {
		return t, nil
	}
	age, err := config.ParseDuration(text)
	if err != nil || strings.ContainsAny(text, ":-") { // 12:00:00 and 12-01 would be meant as times
		return time.Time{}, fmt.Errorf("%.40q is neither a time such as 2026-01-31T12:00Z nor an age such as 7d", text)
	}
	return now.Add(-age.Std()), nil
}

// Jobs returns one page of jobs, newest first.
func (c *Client) Jobs(ctx context.Context, q JobQuery) (*JobList, error) {
	query := url.Values{}
	for name, value := range map[string]string{
		"definition": q.Definition, "site": q.Site, "owner": q.Owner, "search": q.Search, "cursor": q.Cursor,
		"label": q.Label, "input": q.Input,
	} {
		if value != "" {
			query.Set(name, value)
		}
	}
	query["phase"], query["param"] = q.Phases, q.Parameters
	if q.Shared {
		query.Set("shared", "true")
	}
	if !q.After.IsZero() {
		query.Set("after", q.After.UTC().Format(time.RFC3339Nano))
	}
	if !q.Before.IsZero() {
		query.Set("before", q.Before.UTC().Format(time.RFC3339Nano))
	}
	if q.Limit > 0 {
		query.Set("limit", strconv.Itoa(q.Limit))
	}
	list := new(JobList)
	return list, c.getJSON(ctx, "/jobs", query, list)
}

// FindJob returns the job for an id, a shortened id (its first characters, at least MinPrefix), or a URL. It returns
// ErrAmbiguous if several jobs match, and a Problem with status 404 if none does.
func (c *Client) FindJob(ctx context.Context, text string) (*Job, error) {
	id, err := c.FindID(ctx, text)
	if err != nil {
		return nil, err
	}
	return c.Job(ctx, id)
}

// FindID is like FindJob, but returns the id. It does not check whether a job with a complete id exists.
func (c *Client) FindID(ctx context.Context, text string) (string, error) {
	text = strings.TrimRight(usertext.Trim(text), "/")
	if m := jobAddress.FindStringSubmatch(text); m != nil {
		text = m[1]
	}
	prefix := strings.ToLower(text)
	if ids.ValidJob(prefix) {
		return prefix, nil
	}
	if len(prefix) < MinPrefix || len(prefix) >= ids.JobLen || prefix[0] != 'j' {
		return "", fmt.Errorf("%.100q is not a job id; an id has %d characters and begins with j; give at least "+
			"the first %d",
			text, ids.JobLen, MinPrefix)
	}
	return c.findPrefix(ctx, prefix)
}

// jobAddress finds the id in the address of a job, or of a part of it, in a browser, UWS or the JSON API, and in its
// identifier.
var jobAddress = lazyregexp.New(`^[^?#]*?/(?:rest/[^/]+|vo/[^/]+/async|jobs|public|id/job)/([jJ][0-9A-Za-z]+)(?:[/?#]|$)`)

// findPrefix searches the jobs that the user can list, which are all for operators, and those that are shared with the
// user.
func (c *Client) findPrefix(ctx context.Context, prefix string) (string, error) {
	var found []string
	for _, shared := range []bool{false, true} {
		q := JobQuery{Limit: maxPage, Shared: shared}
		if len(prefix) >= minServerSearch {
			q.Search = prefix
		}
		if err := c.addJobs(ctx, q, prefix, &found); err != nil {
			return "", err
		}
		if len(found) > 1 {
			return "", fmt.Errorf("%s: %w, such as %s; give more characters of the id",
				prefix, ErrAmbiguous, strings.Join(found[:2], " and "))
		}
	}

	if len(found) == 1 {
		return found[0], nil
	}
	return "", &Problem{
		Title: "not found", Status: http.StatusNotFound, Code: "not-found",
		Detail: fmt.Sprintf("no job that you can see has an id that begins with %s", prefix),
	}
}

// addJobs adds the jobs of a query whose ids begin with a prefix, until there are two.
func (c *Client) addJobs(ctx context.Context, q JobQuery, prefix string, found *[]string) error {
	for range maxSearch / maxPage {
		page, err := c.Jobs(ctx, q)
		if err != nil {
			return err
		}
		for _, j := range page.Jobs {
			if strings.HasPrefix(j.ID, prefix) && ids.ValidJob(j.ID) && !slices.Contains(*found, j.ID) {
				*found = append(*found, j.ID)
			}
		}
		if len(*found) > 1 || page.Next == "" || page.Next == q.Cursor { // a page of a search can be empty
			return nil
		}
		q.Cursor = page.Next
	}
	return nil
}

// Members returns one page of the files of a collection.
func (c *Client) Members(ctx context.Context, job, result, cursor string) (*MemberList, error) {
	query := url.Values{}
	if cursor != "" {
		query.Set("cursor", cursor)
	}
	list := new(MemberList)
	return list, c.getJSON(ctx, "/jobs/"+url.PathEscape(job)+"/results/"+url.PathEscape(result)+"/members", query, list)
}

// Formats of provenance documents.
const (
	ProvJSON = "json" // PROV-JSON
	ProvN    = "n"    // PROV-N
)

// Provenance returns the provenance of a job in one of the formats.
func (c *Client) Provenance(ctx context.Context, job, format string) ([]byte, error) {
	var body []byte
	err := c.do(ctx, &request{
		method: http.MethodGet, path: APIPrefix + "/jobs/" + url.PathEscape(job) + "/provenance",
		query: url.Values{"format": {format}}, repeatable: true,
		consume: func(resp *http.Response) (err error) {
			body, err = readBounded(resp.Body)
			return err
		},
	})
	return body, err
}

// Sites returns all sites.
func (c *Client) Sites(ctx context.Context) (*SiteList, error) {
	list := new(SiteList)
	return list, c.getJSON(ctx, "/sites", nil, list)
}

// AddSite invites a site. The request is not repeated after an error: the server returns the token only once.
func (c *Client) AddSite(ctx context.Context, site AddSite) (*Invitation, error) {
	body, err := json.Marshal(site)
	if err != nil {
		return nil, fmt.Errorf("encode the request: %w", err)
	}
	invitation := new(Invitation)
	return invitation, c.do(ctx, &request{
		method: http.MethodPost, path: APIPrefix + "/sites",
		header: http.Header{"Content-Type": {"application/json"}, "Accept": {"application/json, application/problem+json"}},
		body:   func() io.Reader { return bytes.NewReader(body) }, length: int64(len(body)),
		consume: c.decodeInto(invitation),
	})
}

// RevokeSite revokes the rights of a site permanently.
func (c *Client) RevokeSite(ctx context.Context, name string) error {
	return c.do(ctx, &request{
		method: http.MethodDelete, path: APIPrefix + "/sites/" + url.PathEscape(name), repeatable: true,
		consume: func(*http.Response) error { return nil },
	})
}

// Definitions returns the newest version of each published definition.
func (c *Client) Definitions(ctx context.Context) (*DefinitionList, error) {
	list := new(DefinitionList)
	return list, c.getJSON(ctx, "/definitions", nil, list)
}

// Definition returns the definition for name, or for name@version.
func (c *Client) Definition(ctx context.Context, name string) (*Definition, error) {
	d := new(Definition)
	return d, c.getJSON(ctx, "/definitions/"+url.PathEscape(name), nil, d)
}

// HasScript reports whether a script has a version with a digest.
func (c *Client) HasScript(ctx context.Context, name, digest string) (bool, error) {
	d := new(Definition)
	err := c.getJSON(ctx, "/definitions/"+url.PathEscape(name), url.Values{"digest": {digest}}, d)
	if IsNotFound(err) {
		return false, nil
	}
	return d.Digest == digest, err
}

// LogChunk is a part of a job's standard output or error.
type LogChunk struct {
	Data     []byte
	Offset   int64 // of Data; higher than requested if the beginning is no longer available
	Next     int64 // offset for the next request
	Complete bool  // this is the end of the log
	// Epoch is the attempt that wrote the log; 0 before the first attempt. If it changes, read the new log from offset 0.
	Epoch uint64
}

// Log returns the part of a log that begins at offset. stream is "stdout" or "stderr". If there is nothing new, the
// server waits up to wait before it answers, at most 50 s.
func (c *Client) Log(ctx context.Context, job, stream string, offset int64, wait time.Duration) (*LogChunk, error) {
	return c.AttemptLog(ctx, job, 0, stream, offset, wait)
}

// AttemptLog is Log for the attempt with an epoch; 0 means the newest one.
func (c *Client) AttemptLog(
	ctx context.Context, job string, attempt uint64, stream string, offset int64, wait time.Duration,
) (*LogChunk, error) {
	query := url.Values{"offset": {strconv.FormatInt(offset, 10)}}
	if attempt > 0 {
		query.Set("attempt", strconv.FormatUint(attempt, 10))
	}
	if s := int64(min(wait, maxWait) / time.Second); s > 0 {
		query.Set("wait", strconv.FormatInt(s, 10))
	}
	var chunk *LogChunk
	err := c.do(ctx, &request{
		method: http.MethodGet, path: APIPrefix + "/jobs/" + url.PathEscape(job) + "/logs/" + url.PathEscape(stream),
		query: query, repeatable: true,
		consume: func(resp *http.Response) error {
			data, err := readBounded(resp.Body)
			if err != nil {
				return err
			}
			next, err := strconv.ParseInt(resp.Header.Get(LogNextHeader), 10, 64)
			if err != nil || next < int64(len(data)) {
				return fmt.Errorf("the response of %s has no valid %s header", c.base, LogNextHeader)
			}
			epoch, _ := strconv.ParseUint(resp.Header.Get(LogEpochHeader), 10, 64) // 0 before the first attempt
			chunk = &LogChunk{
				Epoch: epoch,
				Data:  data, Offset: next - int64(len(data)), Next: next,
				Complete: resp.Header.Get(LogCompleteHeader) == "true",
			}
			return nil
		},
	})
	return chunk, err
}
