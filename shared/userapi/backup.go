package userapi

import (
	"context"
	"io"
	"net/http"
	"time"

	"consort/shared/backupfile"
)

// Backup writes a backup of the cluster to w, and checks it. After an error, what was written is useless.
func (c *Client) Backup(ctx context.Context, w io.Writer) (s backupfile.Summary, err error) {
	err = c.readBackup(ctx, "", nil, func(r io.Reader) (err error) {
		if s, err = backupfile.Check(io.TeeReader(r, w)); err == nil {
			_, err = io.Copy(w, r) // the zeros at the end of an archive
		}
		return err
	})
	return s, err
}

// BackupState calls read with a backup that only lists its files.
func (c *Client) BackupState(ctx context.Context, read func(io.Reader) error) error {
	return c.readBackup(ctx, "/state", nil, read)
}

// BackupFiles calls read with an archive of some listed files. It lacks those that were deleted since.
func (c *Client) BackupFiles(ctx context.Context, sums []string, read func(io.Reader) error) error {
	return c.readBackup(ctx, "/files", FileHashes{SHA256: sums}, read)
}

// SavedBackup is the body of PUT /api/v1/cluster/backup/last, and of PUT /api/v1/cluster/backup/running.
type SavedBackup struct {
	Time         time.Time `json:"time"`                   // of its state
	MissingFiles int       `json:"missingFiles,omitempty"` // that no node could read
}

// RecordBackup reports that all parts of an incremental backup are saved.
func (c *Client) RecordBackup(ctx context.Context, s backupfile.Summary) error {
	return c.reportBackup(ctx, "last", SavedBackup{s.Time, s.Missing})
}

// HoldBackup asks the cluster to keep the files of an incremental backup for another hour. of is the time of its state.
func (c *Client) HoldBackup(ctx context.Context, of time.Time) error {
	return c.reportBackup(ctx, "running", SavedBackup{Time: of})
}

func (c *Client) reportBackup(ctx context.Context, as string, b SavedBackup) error {
	r, err := c.jsonRequest(http.MethodPut, "/cluster/backup/"+as, b, nil)
	if err != nil {
		return err
	}
	r.repeatable = true
	return c.do(ctx, r)
}

func (c *Client) readBackup(ctx context.Context, path string, body any, read func(io.Reader) error) (err error) {
	r := &request{method: http.MethodPost, path: APIPrefix + "/cluster/backup" + path}
	if body != nil {
		if r, err = c.jsonRequest(http.MethodPost, "/cluster/backup"+path, body, nil); err != nil {
			return err
		}
	}
	var failure error // not returned to do, which could repeat the request and write a second beginning
	r.repeatable, r.consume = true, func(resp *http.Response) error {
		failure = read(resp.Body)
		return nil
	}
	if err := c.do(ctx, r); err != nil {
		return err
	}
	return failure
}
