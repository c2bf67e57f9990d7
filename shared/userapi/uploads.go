package userapi

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// The headers and values of the tus protocol that all resumable uploads use.
const (
	TusHeader            = "Tus-Resumable"
	TusVersion           = "1.0.0"
	UploadLengthHeader   = "Upload-Length"
	UploadOffsetHeader   = "Upload-Offset"
	UploadMetadataHeader = "Upload-Metadata"
	// UploadFollowingHeader has the size of the files that the client uploads next, for the same job. It is not of tus.
	UploadFollowingHeader = "Upload-Following"
	PieceType             = "application/offset+octet-stream"
)

// Two ways to give a complete upload to an input.
const (
	// UploadScheme and the id are a value of the input.
	UploadScheme = "upload:"
	// UploadType is the type of a file in a multipart form whose content is only the id. It keeps its place among the files.
	UploadType = "application/vnd.consort.upload"
)

// The states of a ResumableUpload.
const (
	UploadReceiving = "receiving"
	UploadStoring   = "storing"
	UploadComplete  = "complete"
)

// ResumableUpload is a file that is sent in pieces. When it is complete, "upload:" and its id are a value for an input.
type ResumableUpload struct {
	ID string `json:"id"`
	// State is receiving, storing (all bytes have arrived, and are copied to a second node or the bucket), or complete.
	State    string    `json:"state"`
	FileName string    `json:"fileName,omitempty"`
	Size     int64     `json:"size"`              // bytes
	Offset   int64     `json:"offset"`            // bytes that have arrived
	SHA256   string    `json:"sha256,omitempty"`  // of the bytes that have arrived, when it is complete
	Problem  string    `json:"problem,omitempty"` // why it does not advance
	Created  time.Time `json:"created"`
	Expires  time.Time `json:"expires"`
}

// UploadList is the response to GET /api/v1/uploads.
type UploadList struct {
	Uploads []ResumableUpload `json:"uploads"`
	Next    string            `json:"next,omitempty"` // the cursor of the next page
}

// Uploads returns a page of the caller's uploads that no job has taken.
func (c *Client) Uploads(ctx context.Context, cursor string) (*UploadList, error) {
	list := new(UploadList)
	return list, c.getJSON(ctx, "/uploads", url.Values{"cursor": {cursor}}, list)
}

// DeleteUpload deletes an upload. Jobs keep their file.
func (c *Client) DeleteUpload(ctx context.Context, id string) error {
	r := &request{method: http.MethodDelete, path: APIPrefix + uploadPath(id), repeatable: true}
	err := c.do(ctx, r)
	if IsNotFound(err) && r.tries > 1 { // the first try has deleted it
		return nil
	}
	return err
}

func uploadPath(id string) string { return "/uploads/" + url.PathEscape(id) }
