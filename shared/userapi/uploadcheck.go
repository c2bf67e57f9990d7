package userapi

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"net/http"
)

// UploadCheck is the body of POST /api/v1/uploads/check. The answer is 204, or the problem too-large or over-limit that
// sending the files would have. Nothing is reserved.
type UploadCheck struct {
	Definition string        `json:"definition"`        // name, or name@version
	Publish    bool          `json:"publish,omitempty"` // the files are a new version of it, not inputs of a job
	Files      []PlannedFile `json:"files"`
}

// PlannedFile is a file or folder that is not sent yet.
type PlannedFile struct {
	Input       string `json:"input,omitempty"`
	Name        string `json:"name"`
	Size        int64  `json:"size"`             // bytes; of a folder, the sum of its files
	SHA256      string `json:"sha256,omitempty"` // with Publish
	Folder      bool   `json:"folder,omitempty"`
	LargestFile int64  `json:"largestFile,omitempty"` // of a folder
}

// minChecked is the size of all files from which asking first is cheaper than sending them in vain.
const minChecked = 1 << 20

// checkUpload returns the problem of files that are too large. The upload itself reports all other errors.
func (c *Client) checkUpload(ctx context.Context, check UploadCheck) error {
	var total int64
	for _, f := range check.Files {
		total += f.Size
	}
	if total < minChecked {
		return nil
	}
	var p *Problem
	err := c.sendJSON(ctx, http.MethodPost, "/uploads/check", check, nil)
	if errors.As(err, &p) && (p.Code == "too-large" || p.Code == "over-limit") {
		return err
	}
	return nil
}

// CheckUploads returns the Problem of a submission whose files are too large, without sending them. Submit calls it.
func (c *Client) CheckUploads(ctx context.Context, s *Submission) error {
	check := UploadCheck{Definition: s.Definition}
	for _, u := range s.Uploads {
		f := PlannedFile{Input: u.Input, Name: u.FileName, Size: u.Size, Folder: u.IsFolder()}
		if f.Folder {
			f.Size, f.LargestFile = folderSizes(u)
		}
		check.Files = append(check.Files, f)
	}
	return c.checkUpload(ctx, check)
}

// folderSizes reads the headers of a tar file, as far as they are correct.
func folderSizes(u Upload) (sum, largest int64) {
	for archive := tar.NewReader(io.NewSectionReader(u.Content, 0, u.Size)); ; {
		header, err := archive.Next()
		if err != nil {
			return sum, largest
		}
		sum, largest = sum+header.Size, max(largest, header.Size)
	}
}

// CheckSizes returns the Problem of a sweep's files that are too large for their inputs, before they are read. The quota
// is checked later, because the server may have the files already.
func (c *Client) CheckSizes(ctx context.Context, definition string, files []PlannedFile) error {
	for _, f := range files { // one by one, because they need not belong to the same job
		err := c.checkUpload(ctx, UploadCheck{Definition: definition, Files: []PlannedFile{f}})
		if hasCode(err, "too-large") {
			return err
		}
	}
	return nil
}
