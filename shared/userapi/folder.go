package userapi

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"consort/shared/filelist"
	"consort/shared/retry"
)

// HeldFolderMark begins a part of the type UploadType that describes a folder. The name under which its files were sent
// as those of a sweep follows. Each further line is "SHA256 SIZE PATH", or "- 0 PATH/" for an empty folder.
const HeldFolderMark = "folder:"

// FolderPrefix begins the name under which the files of a folder are held. It can be deleted like an upload.
const FolderPrefix = "folder-"

// Small files are sent together, until one of these is reached.
const batchBytes, batchFiles = 8 << 20, 1000

// submitWithFolders sends large folders by the hashes of their files, so that no file that has arrived is sent again.
func (c *Client) submitWithFolders(ctx context.Context, s Submission) (submitted Submitted, err error) {
	holders := map[string]bool{}
	// After the first try, the names are this call's own: another submit may have released the files.
	for try, salt := 1, ""; ; try, salt = try+1, s.Key {
		sent := s
		if sent.Uploads, err = c.sendFolders(ctx, &s, salt, holders); err == nil {
			submitted, err = c.submitForm(ctx, sent)
		}
		if len(holders) == 0 || !hasCode(err, codeFilesGone) || try == maxSendings {
			break
		}
	}
	for holder := range holders {
		if err == nil || hasCode(err, codeFilesGone) {
			c.ReleaseFiles(ctx, holder)
		} else {
			s.Transfer.note("The files of the folder that were already uploaded are kept for a day. To free their "+
				"space now: consort upload rm %s", holder)
		}
	}
	return submitted, err
}

// sendFolders returns the uploads with lists in place of the large folders, and adds the names that hold their files.
func (c *Client) sendFolders(ctx context.Context, s *Submission, salt string, holders map[string]bool) ([]Upload, error) {
	uploads := slices.Clone(s.Uploads)
	for i, u := range uploads {
		if !u.IsFolder() || u.Size < ResumableFrom {
			continue
		}
		f, err := hashFolder(ctx, u, s.Transfer)
		if err != nil {
			return nil, err
		}
		f.holder = FolderPrefix + filelist.Hash([]byte(fmt.Sprint(u.FileName, " ", i, salt)))[:16]
		if err = c.sendFolder(ctx, s, f); errors.Is(err, errNotResumable) {
			s.Transfer.note("%s is uploaded in one request, which cannot be resumed: %v.", u.FileName, err)
			continue
		}
		if holders[f.holder] = true; err != nil {
			return nil, err
		}
		text := strings.NewReader(f.text())
		uploads[i].Content, uploads[i].Size = uploadID{text}, text.Size()
	}
	return uploads, nil
}

// hashedFolder is an Upload that is a folder, with what is in it.
type hashedFolder struct {
	Upload
	list    filelist.List
	holder  string           // the same for the same command, also after a change of the folder
	offsets map[string]int64 // in the tar file, by SHA-256
	files   []SweepFile      // each content once
}

// folderRoot is a placeholder for the name of a folder, which the server cleans and checks.
const folderRoot = "_"

func hashFolder(ctx context.Context, u Upload, t UploadOptions) (_ *hashedFolder, err error) {
	f, archive := &hashedFolder{Upload: u, offsets: map[string]int64{}}, io.NewSectionReader(u.Content, 0, u.Size)
	f.list, err = filelist.ReadTar(ctx, archive, folderRoot, func(e *filelist.Entry, r io.Reader) error {
		offset, _ := archive.Seek(0, io.SeekCurrent) // it cannot fail
		sum := sha256.New()
		for done := int64(0); done < e.Size; done += batchBytes {
			t.progress("checking "+u.FileName, offset+done, u.Size)
			if _, err := io.CopyN(sum, r, min(batchBytes, e.Size-done)); cmp.Or(err, ctx.Err()) != nil {
				return cmp.Or(err, ctx.Err())
			}
		}
		if e.SHA256 = hex.EncodeToString(sum.Sum(nil)); f.offsets[e.SHA256] == 0 {
			f.offsets[e.SHA256], f.files = offset, append(f.files, SweepFile{SHA256: e.SHA256, Size: e.Size})
		}
		return nil
	}, func() error { return nil })
	if err != nil {
		return nil, fmt.Errorf("read the folder %s: %w", u.FileName, err)
	}
	return f, nil
}

func (f *hashedFolder) text() string {
	var b strings.Builder
	fmt.Fprintln(&b, HeldFolderMark+f.holder)
	for _, e := range f.list[1:] {
		fmt.Fprintln(&b, cmp.Or(e.SHA256, "-"), e.Size, strings.TrimPrefix(e.Path, folderRoot+"/"))
	}
	return b.String()
}

// member is a file in the tar file of a folder.
type member struct{ *io.SectionReader }

func (member) Close() error { return nil }

func (f *hashedFolder) held() HeldFiles {
	return HeldFiles{Holder: f.holder, Title: f.FileName, Open: func(e filelist.Entry) (filelist.File, error) {
		return member{io.NewSectionReader(f.Content, f.offsets[e.SHA256], e.Size)}, nil
	}}
}

// HeldFiles are files that are sent by their hashes, as those of a sweep that need not exist.
type HeldFiles struct {
	Holder string                                      // the name of that sweep
	Title  string                                      // for the progress
	Open   func(filelist.Entry) (filelist.File, error) // by SHA-256 and size
}

// sendFolder sends the files that the server lacks.
func (c *Client) sendFolder(ctx context.Context, s *Submission, f *hashedFolder) error {
	err := c.sendBatch(ctx, f.held(), nil, 0)
	if isOfProxy(err, http.StatusMethodNotAllowed) {
		return notResumable{errors.New("a proxy refuses the method PUT")}
	}
	if err != nil {
		return err
	}

	missing, err := c.MissingFiles(ctx, f.holder, f.files)
	if err != nil {
		return err
	}
	var bytes, needed int64
	for _, m := range missing {
		bytes += m.Size
	}
	for _, u := range s.Uploads {
		needed += u.Size
	}
	if !c.hasRoom(ctx, s.Definition, needed+bytes) { // the files count until the job has the folder
		c.ReleaseFiles(ctx, f.holder)
		return notResumable{errors.New("a resumable upload would temporarily need twice its size of your storage " +
			"quota, and that much is not free")}
	}
	if len(missing) < len(f.files) {
		s.Transfer.note("Uploading %d of the %d files of %s; the server already has the others.", len(missing), len(f.files), f.FileName)
	}

	return c.SendFiles(ctx, f.held(), missing, f.list.Size()-bytes, s.Transfer)
}

// SendFiles sends what MissingFiles has returned, small files together. The progress begins at sent bytes.
func (c *Client) SendFiles(ctx context.Context, f HeldFiles, missing []SweepFile, sent int64, t UploadOptions) error {
	err := c.sendMembers(ctx, f, missing, sent, t)
	if (IsTemporary(err) || err != nil && ctx.Err() != nil) && !errors.Is(err, ErrInterrupted) {
		return fmt.Errorf("%s: %w: %w", f.Title, ErrInterrupted, err)
	}
	return err
}

func (c *Client) hasRoom(ctx context.Context, definition string, bytes int64) bool {
	check := UploadCheck{Definition: definition, Files: []PlannedFile{{Size: bytes}}}
	return !hasCode(c.checkUpload(ctx, check), "over-limit")
}

func (c *Client) sendMembers(ctx context.Context, f HeldFiles, missing []SweepFile, sent int64, t UploadOptions) error {
	var batch filelist.List
	total := sent
	for _, m := range missing {
		total += m.Size
	}
	for i, m := range missing {
		if m.Size < ResumableFrom {
			batch = append(batch, filelist.Entry{Path: m.SHA256, SHA256: m.SHA256, Size: m.Size})
		} else {
			own, before := t, sent
			own.Following = total - sent - m.Size
			own.Progress = func(_ string, n, _ int64) { t.progress(f.Title, before+n, total) }
			file, err := f.Open(filelist.Entry{SHA256: m.SHA256, Size: m.Size})
			if err == nil {
				err = errors.Join(c.SendSweepFile(ctx, f.Holder, f.Title+"-"+m.SHA256[:12], m, file, own), file.Close())
			}
			if err != nil {
				return err
			}
			sent += m.Size
		}
		if len(batch) == batchFiles || batch.Size() >= batchBytes || i == len(missing)-1 {
			t.Following = total - sent - batch.Size()
			if err := c.sendBatchPatiently(ctx, f, batch, t); err != nil {
				return err
			}
			sent, batch = sent+batch.Size(), nil
			t.progress(f.Title, sent, total)
		}
	}
	return nil
}

func (c *Client) sendBatchPatiently(ctx context.Context, f HeldFiles, batch filelist.List, t UploadOptions) error {
	pause := retry.Backoff{First: 200 * time.Millisecond, Max: 5 * time.Second}
	for end := time.Now().Add(cmp.Or(t.Outage, DefaultOutage)); ; {
		if err := c.sendBatch(ctx, f, batch, t.Following); !IsTemporary(err) || time.Now().After(end) || pause.Wait(ctx, 0) != nil {
			return err
		}
	}
}

func (c *Client) sendBatch(ctx context.Context, f HeldFiles, batch filelist.List, following int64) error {
	archive, err := filelist.NewTar(batch, "", f.Open)
	if err != nil {
		return err
	}
	defer archive.Close()
	return c.doAnySize(ctx, &request{
		method: http.MethodPut, path: APIPrefix + sweepPath(f.Holder) + "/files", repeatable: true,
		header: fileHeader(following), length: archive.Size(),
		body: func() io.Reader { return io.NewSectionReader(archive, 0, archive.Size()) },
	}, 0)
}

// ReleaseFiles ends the hold of HeldFiles. It ignores errors, because the files expire by themselves.
func (c *Client) ReleaseFiles(ctx context.Context, holder string) {
	_ = c.do(ctx, &request{method: http.MethodDelete, path: APIPrefix + sweepPath(holder) + "/files", repeatable: true})
}
