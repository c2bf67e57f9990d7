package request

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"consort/coordinator/api/httperror"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/meter"
	"consort/shared/userapi"
)

// takeFolder adds a folder whose files were sent before; see userapi.HeldFolderMark.
func (p *formReader) takeFolder(ctx context.Context, upload jobs.Upload, part io.Reader) error {
	store, ok := p.store.(FolderStore)
	if !ok {
		return httperror.BadRequest("this URL does not accept folders")
	}
	upload.FileName = cmp.Or(upload.FileName, upload.Name)
	about := "the folder " + shorten(upload.FileName)
	holder, list, err := readHeldFolder(ctx, upload.FileName, part)
	if _, isOfBody := errors.AsType[*httperror.Error](err); isOfBody || meter.Stopped(err) {
		return err
	} else if err != nil {
		return httperror.BadRequest(fmt.Sprintf("%s: %v", about, err))
	}

	if err := store.TakeFolder(ctx, holder, list); errors.Is(err, filelist.ErrTooMany) {
		return httperror.TooLarge(fmt.Sprintf("%s has %v", about, err))
	} else if err != nil {
		return fmt.Errorf("%w: %s: %w", errStore, about, err)
	}
	upload.Folder, upload.ContentType = list, ""
	upload.Content = content.File{SHA256: list.Hash(), Size: list.Size()}
	p.form.Files = append(p.form.Files, upload)
	return nil
}

// heldEntryMemory is what a file of such a folder needs in memory besides its line, in bytes.
const heldEntryMemory = 400

func readHeldFolder(ctx context.Context, name string, r io.Reader) (holder string, _ filelist.List, _ error) {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 2*filelist.MaxPath)
	lines.Scan()
	if holder = strings.TrimPrefix(lines.Text(), userapi.HeldFolderMark); !ids.ValidSweepName(holder) {
		return "", nil, errors.New("the name in its first line " + ids.SweepNameRule)
	}

	entries := []filelist.Entry{{Path: name + "/"}}
	for lines.Scan() {
		sum, rest, _ := strings.Cut(lines.Text(), " ")
		digits, below, _ := strings.Cut(rest, " ")
		size, err := strconv.ParseUint(digits, 10, 45)
		e := filelist.Entry{Path: name + "/" + below}
		if !filelist.IsFolder(below) {
			if e.SHA256, e.Size = sum, int64(size); err != nil || !ids.ValidSHA256(sum) {
				return "", nil, fmt.Errorf("line %d must have a SHA-256, a size and a path", len(entries)+1)
			}
		}
		if entries = append(entries, e); len(entries) > 2*filelist.MaxFiles {
			return "", nil, filelist.ErrTooMany
		}
		if err := meter.From(ctx).Take(heldEntryMemory + 2*len(e.Path)); err != nil {
			return "", nil, err
		}
	}
	list, err := filelist.New(entries)
	return holder, list, cmp.Or(lines.Err(), err)
}
