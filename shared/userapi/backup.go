package userapi

import (
	"context"
	"io"
	"net/http"

	"consort/shared/backupfile"
)

// Backup writes a backup of the cluster to w, and checks it. After an error, what was written is useless.
func (c *Client) Backup(ctx context.Context, w io.Writer) (s backupfile.Summary, err error) {
	var failure error // not returned to do, which could repeat the request and write a second beginning
	save := func(resp *http.Response) error {
		if s, failure = backupfile.Check(io.TeeReader(resp.Body, w)); failure == nil {
			_, failure = io.Copy(w, resp.Body) // the zeros at the end of an archive
		}
		return nil
	}
	r := &request{method: http.MethodPost, path: APIPrefix + "/cluster/backup", repeatable: true, consume: save}
	if err := c.do(ctx, r); err != nil {
		return s, err
	}
	return s, failure
}
