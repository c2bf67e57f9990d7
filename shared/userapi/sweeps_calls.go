package userapi

import (
	"context"
	"encoding/json"
	"io"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/shared/ids"
	"consort/shared/retry"
	"consort/shared/setting"
)

// NoteHeader has something that the reader of a sweep's table must know, with the escapes of a URL's path.
const NoteHeader = "Consort-Note"

func sweepPath(name string) string { return "/sweeps/" + url.PathEscape(name) }

// SettingTexts returns settings as SubmitSweep and RetrySweep have them.
func SettingTexts(v setting.Values) map[string][]string {
	texts := map[string][]string{}
	for _, f := range settingFields(v) {
		texts[f.Name] = append(texts[f.Name], f.Value)
	}
	return texts
}

// postRepeatably sends a POST that is safe to send twice, if need be because of its key.
func (c *Client) postRepeatably(ctx context.Context, path, key string, body, into any) error {
	r, err := c.jsonRequest(http.MethodPost, path, body, into)
	if err != nil {
		return err
	}
	r.stallAfter = 10 * time.Minute // a busy server needs minutes to check 100,000 rows, and is silent meanwhile
	if r.repeatable = true; key != "" {
		r.header.Set(KeyHeader, key)
	}
	switch s := body.(type) {
	case SubmitSweep:
		if r.length > smallestPiece {
			if err := c.checkNoSecretVaries(ctx, &s); err != nil {
				return err
			}
		}
		start, err := json.Marshal(SubmitSweep{Name: s.Name, Definition: s.Definition, Values: s.Values})
		if err != nil {
			return err
		}
		r.inDoubt = new(false)
		err = c.doAnySize(ctx, r, int64(len(start))) // only Values may have secrets
		return withDoubt(err, *r.inDoubt && !s.DryRun)
	case SweepFiles:
		return c.doAnySize(ctx, r, 0)
	}
	return c.do(ctx, r)
}

// SubmitSweep creates a sweep, or does what it lacks. Its files must be there; see MissingFiles.
func (c *Client) SubmitSweep(ctx context.Context, s SubmitSweep) (*SweepChange, error) {
	if s.Key == "" {
		s.Key = ids.NewKey()
	}
	change := new(SweepChange)
	return change, c.postRepeatably(ctx, "/sweeps", s.Key, s, change)
}

// MissingFiles returns those of some files that must be uploaded for a sweep, which need not exist yet.
func (c *Client) MissingFiles(ctx context.Context, sweep string, files []SweepFile) (missing []SweepFile, err error) {
	const filesAtOnce, requestsAtOnce = 5000, 4
	chunks := slices.Collect(slices.Chunk(files, filesAtOnce))
	answers := make([]SweepFiles, len(chunks))
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(requestsAtOnce)
	for i, some := range chunks {
		work.Go(func() error {
			return c.postRepeatably(ctx, sweepPath(sweep)+"/missing", "", SweepFiles{some}, &answers[i])
		})
	}
	if err := work.Wait(); err != nil {
		return nil, err
	}

	for _, answer := range answers {
		missing = append(missing, answer.Files...)
	}
	return missing, nil
}

// UploadSweepFile sends one of the missing files. following is as in UploadOptions.
func (c *Client) UploadSweepFile(ctx context.Context, sweep string, f SweepFile, content io.ReaderAt, following int64) error {
	return c.do(ctx, &request{
		method: http.MethodPut, path: APIPrefix + sweepPath(sweep) + "/files/" + url.PathEscape(f.SHA256), repeatable: true,
		header: fileHeader(following),
		body:   func() io.Reader { return io.NewSectionReader(content, 0, f.Size) }, length: f.Size,
	})
}

func fileHeader(following int64) http.Header {
	return http.Header{"Content-Type": {"application/octet-stream"}, UploadFollowingHeader: {strconv.FormatInt(following, 10)}}
}

// Sweeps returns a page of the caller's sweeps.
func (c *Client) Sweeps(ctx context.Context, cursor string, limit int) (*SweepList, error) {
	list := new(SweepList)
	return list, c.getJSON(ctx, "/sweeps", url.Values{"cursor": {cursor}, "limit": {strconv.Itoa(limit)}}, list)
}

// Sweep returns a sweep by its name, OWNER:NAME or id.
func (c *Client) Sweep(ctx context.Context, name string) (*Sweep, error) {
	s := new(Sweep)
	return s, c.getJSON(ctx, sweepPath(name), nil, s)
}

// HasEnded reports whether all rows of a sweep have ended or are HELD.
func (s *Sweep) HasEnded() bool { return !s.Ended.IsZero() }

// WaitSweep waits until a sweep has ended. It calls update with each new state, or with the error while the server does
// not answer. If the server never answered, it returns at the first error.
func (c *Client) WaitSweep(ctx context.Context, name string, update func(*Sweep, error)) (*Sweep, error) {
	const gap, wait = 250 * time.Millisecond, "10" // the reason can change without a new version
	last, err := c.Sweep(ctx, name)
	if err != nil {
		return nil, err
	}
	lastAnswer, pause := time.Now(), retry.Backoff{First: time.Second, Max: 10 * time.Second}
	for update(last, nil); !last.HasEnded(); update(last, err) {
		next, delay := new(Sweep), gap
		query := url.Values{"version": {strconv.FormatUint(last.Version, 10)}, "wait": {wait}}
		err = c.getJSON(ctx, sweepPath(last.ID), query, next)
		switch {
		case err == nil && next.HasEnded():
			last, delay = next, 0
		case err == nil:
			last, lastAnswer = next, time.Now()
			pause.Reset()
		case !IsTemporary(err) || time.Since(lastAnswer) > DefaultOutage:
			return last, err
		default:
			delay = pause.Next()
		}
		if err := retry.Sleep(ctx, delay); err != nil {
			return last, err
		}
	}
	return last, nil
}

// SweepRows iterates over the rows of a sweep for which all conditions are true.
func (c *Client) SweepRows(ctx context.Context, name string, where []string) iter.Seq2[SweepRow, error] {
	return func(yield func(SweepRow, error) bool) {
		for cursor := "0"; cursor != ""; {
			var page SweepRows
			query := url.Values{"where": where, "cursor": {cursor}, "limit": {"1000"}}
			if err := c.getJSON(ctx, sweepPath(name)+"/rows", query, &page); err != nil {
				yield(SweepRow{}, err)
				return
			}
			for _, row := range page.Rows {
				if !yield(row, nil) {
					return
				}
			}
			cursor = page.Next
		}
	}
}

// TableQuery asks for the table of a sweep.
type TableQuery struct {
	Format string // csv, ecsv, vot or fits
	Where  []string
	Stack  string // a result whose tables are joined; empty: the table of the rows

	Columns []string // only these, in this order
}

// SweepTable writes the table of a sweep, and returns notes for its reader.
func (c *Client) SweepTable(ctx context.Context, name string, q TableQuery, to io.Writer) (notes []string, err error) {
	query := url.Values{"format": {q.Format}, "where": q.Where}
	if q.Stack != "" {
		query.Set("stack", q.Stack)
	}
	if len(q.Columns) > 0 {
		query.Set("columns", strings.Join(q.Columns, ","))
	}
	var broken error // after the first bytes, a second try would repeat them
	err = c.do(ctx, &request{
		method: http.MethodGet, path: APIPrefix + sweepPath(name) + "/table", query: query, repeatable: true,
		consume: func(resp *http.Response) error {
			notes = headerTexts(resp.Header, NoteHeader)
			_, broken = io.Copy(to, resp.Body)
			return nil
		},
	})
	if err == nil {
		err = broken
	}
	return notes, err
}

// RetrySweep gives new jobs to the rows that did not complete.
func (c *Client) RetrySweep(ctx context.Context, name string, r RetrySweep) (*SweepChange, error) {
	if r.Key == "" {
		r.Key = ids.NewKey()
	}
	change := new(SweepChange)
	return change, c.postRepeatably(ctx, sweepPath(name)+"/retry", r.Key, r, change)
}

// AbortSweep aborts all rows of a sweep that have not ended.
func (c *Client) AbortSweep(ctx context.Context, name string) error {
	return c.postRepeatably(ctx, sweepPath(name)+"/abort", "", struct{}{}, nil)
}

// PauseSweep lets no further row of a sweep start.
func (c *Client) PauseSweep(ctx context.Context, name string) error {
	return c.postRepeatably(ctx, sweepPath(name)+"/pause", "", struct{}{}, nil)
}

// ResumeSweep ends a pause, or a stop after failures.
func (c *Client) ResumeSweep(ctx context.Context, name string, limits SweepLimits) error {
	return c.postRepeatably(ctx, sweepPath(name)+"/resume", "", limits, nil)
}

// DeleteSweep deletes a sweep and all its jobs.
func (c *Client) DeleteSweep(ctx context.Context, name string) error {
	r := &request{method: http.MethodDelete, path: APIPrefix + sweepPath(name), repeatable: true}
	err := c.do(ctx, r)
	if IsNotFound(err) && r.tries > 1 { // the first try has deleted it
		return nil
	}
	return err
}

// KeepSweep keeps the files of all jobs of a sweep at least until a time, as far as their code allows.
func (c *Client) KeepSweep(ctx context.Context, name string, until time.Time) error {
	return c.sendJSON(ctx, http.MethodPut, sweepPath(name)+"/destruction", KeepSweep{until}, nil)
}

// ShareSweep changes who can read a sweep and its jobs.
func (c *Client) ShareSweep(ctx context.Context, name string, change ChangeSharing) error {
	return c.sendJSON(ctx, http.MethodPatch, sweepPath(name)+"/sharing", change, nil)
}
