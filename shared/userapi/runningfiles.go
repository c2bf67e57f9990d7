package userapi

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"consort/shared/config"
)

// SnapshotChangedHeader is "1" if the job wrote to a file while its snapshot was taken.
const SnapshotChangedHeader = "Consort-Changed"

// RunningFiles is what a running job has written so far.
type RunningFiles struct {
	Files []RunningFile `json:"files"` // the newest first, at most 2,000
	More  int           `json:"more"`  // older files that are left out
}

// RunningFile is a file that would become a result if its job ended now.
type RunningFile struct {
	Path     string    `json:"path"`     // relative to the job's working directory
	Size     int64     `json:"size"`     // bytes
	Modified time.Time `json:"modified"` // by the site's clock
}

// RunningUse compares the last measurement of a running job with its request, over all its nodes.
type RunningUse struct {
	MemoryBytes     int64   `json:"memoryBytes"`         // of all processes together
	PeakMemoryBytes int64   `json:"peakMemoryBytes"`     // the highest measurement of this attempt
	BusyCores       float64 `json:"busyCores"`           // CPU time divided by elapsed time
	Partial         bool    `json:"partial,omitempty"`   // tasks of srun, or those on other nodes, are not counted
	FromSlurm       bool    `json:"fromSlurm,omitempty"` // Slurm may count shared memory once for each process

	RequestedMemoryBytes int64 `json:"requestedMemoryBytes"` // 0: unknown
	RequestedCores       int   `json:"requestedCores"`       // 0: unknown
}

// MemoryText returns a text such as "1.2 GiB of 4 GiB now, peak 2 GiB".
func (u *RunningUse) MemoryText() string {
	text := config.Size(u.MemoryBytes).Text()
	if u.RequestedMemoryBytes > 0 {
		text += " of " + config.Size(u.RequestedMemoryBytes).Text()
	}
	text += " now, peak " + config.Size(u.PeakMemoryBytes).Text()
	if u.FromSlurm {
		text += " (may count shared pages repeatedly)"
	}
	return text + u.partialText()
}

// CoresText returns a text such as "7.6 of 8 cores busy".
func (u *RunningUse) CoresText() string {
	total := "cores"
	if u.RequestedCores == 1 {
		total = "of 1 core"
	} else if u.RequestedCores > 1 {
		total = fmt.Sprintf("of %d cores", u.RequestedCores)
	}
	return fmt.Sprintf("%.1f %s busy%s", u.BusyCores, total, u.partialText())
}

func (u *RunningUse) partialText() string {
	if u.Partial {
		return " (without srun tasks and other nodes)"
	}
	return ""
}

// RunningFiles lists what a running job has written below a directory, or everywhere if that is empty.
func (c *Client) RunningFiles(ctx context.Context, job, directory string) (*RunningFiles, error) {
	list := new(RunningFiles)
	return list, c.getJSON(ctx, "/jobs/"+url.PathEscape(job)+"/files", url.Values{"directory": {directory}}, list)
}

// RunningUse returns the memory and the cores that a running job uses.
func (c *Client) RunningUse(ctx context.Context, job string) (*RunningUse, error) {
	use := new(RunningUse)
	return use, c.getJSON(ctx, "/jobs/"+url.PathEscape(job)+"/use", nil, use)
}

// Snapshot replaces the content of a local file by that of a running job's file. It reports whether the job wrote to
// its file meanwhile, so that the copy may be inconsistent.
func (c *Client) Snapshot(ctx context.Context, job, path string, to *os.File) (changed bool, _ error) {
	consume := func(resp *http.Response) error {
		if err := to.Truncate(0); err != nil {
			return err
		}
		sum := sha256.New()
		if _, err := io.Copy(io.MultiWriter(io.NewOffsetWriter(to, 0), sum), resp.Body); err != nil {
			return err
		}
		etag := resp.Header.Get("ETag") // proxies can add to it, or remove it
		if etag != "" && !strings.Contains(etag, hex.EncodeToString(sum.Sum(nil))) {
			return errors.New("the snapshot was damaged during the download; try again")
		}
		changed = resp.Header.Get(SnapshotChangedHeader) == "1"
		return nil
	}
	err := c.do(ctx, &request{
		method: http.MethodGet, path: APIPrefix + "/jobs/" + url.PathEscape(job) + "/files/content",
		query: url.Values{"path": {path}}, repeatable: true, consume: consume,
	})
	return changed, err
}
