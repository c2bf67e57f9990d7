package userapi

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"
)

const studyPath = "/provenance/study"

// Study describes what is behind a job, a result, or sweep:NAME.
func (c *Client) Study(ctx context.Context, id string) (*Study, error) {
	s := new(Study)
	return s, c.getJSON(ctx, studyPath, url.Values{"id": {id}}, s)
}

// StudyJobs replaces the content of a file by the lines that JobRecord describes.
func (c *Client) StudyJobs(ctx context.Context, id string, to *os.File) error {
	return c.QueryStudyJobs(ctx, StudyOf(id), to)
}

// StudyQuery chooses the jobs of a study.
type StudyQuery struct {
	IDs     []string // of 1 to MaxStudyIDs jobs, results or sweeps
	Without []string // ids of steps that are left out unless a job is known to have read their outputs
	Secrets bool     // asks for the lines of JobSecrets
}

// MaxStudyIDs limits StudyQuery.IDs.
const MaxStudyIDs = 200

// StudyOf returns the query for one identifier.
func StudyOf(id string) StudyQuery { return StudyQuery{IDs: []string{id}} }

// QueryStudyJobs is StudyJobs for a query.
func (c *Client) QueryStudyJobs(ctx context.Context, q StudyQuery, to *os.File) error {
	query := url.Values{"id": {q.IDs[0]}}
	if len(q.IDs) > 1 {
		query.Set("also", strings.Join(q.IDs[1:], ","))
	}
	if len(q.Without) > 0 {
		query.Set("without", strings.Join(q.Without, ","))
	}
	if q.Secrets {
		query.Set("secrets", "true")
	}

	return c.do(ctx, &request{
		method: http.MethodGet, path: APIPrefix + studyPath + "/jobs", query: query, repeatable: true,
		stallAfter: 10 * time.Minute,
		consume: func(resp *http.Response) error {
			size, err := io.Copy(io.NewOffsetWriter(to, 0), resp.Body)
			if err != nil {
				return err
			}
			return to.Truncate(size)
		},
	})
}

// ReadStudyFiles writes the bytes of files to w, one after the other. It continues after a lost connection. The caller
// compares the hashes.
func (c *Client) ReadStudyFiles(ctx context.Context, files []StudyFile, w io.Writer) error {
	for some := range slices.Chunk(files, MaxStudyFiles) {
		r, err := c.jsonRequest(http.MethodPost, studyPath+"/files", StudyFiles{some}, nil)
		if err != nil {
			return err
		}
		var got int64
		r.repeatable, r.consume = true, func(resp *http.Response) error {
			n, err := io.Copy(w, resp.Body)
			got += n
			r.query = url.Values{"offset": {fmt.Sprint(got)}}
			return err
		}
		if err := c.do(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// KeepStudy keeps the files of all jobs of a Study longer.
func (c *Client) KeepStudy(ctx context.Context, k KeepStudy) (*KeptStudy, error) {
	kept := new(KeptStudy)
	return kept, c.postRepeatably(ctx, studyPath+"/keep", "", k, kept)
}

// ProvenanceBySteps is the PROV-JSON of a job in which each sweep that it has gathered is one activity.
func (c *Client) ProvenanceBySteps(ctx context.Context, job string) (doc []byte, err error) {
	err = c.do(ctx, &request{
		method: http.MethodGet, path: APIPrefix + "/jobs/" + url.PathEscape(job) + "/provenance", repeatable: true,
		query: url.Values{"format": {ProvJSON}, "sweeps": {"true"}},
		consume: func(resp *http.Response) (err error) {
			doc, err = io.ReadAll(resp.Body)
			return err
		},
	})
	return doc, err
}
