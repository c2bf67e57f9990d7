package receive

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"

	"consort/shared/delivery"
	"consort/shared/userapi"
)

// Source is where the server has a file. It is the Source of a delivery.File.
type Source struct {
	Job, Result string
	Member      string // the path in the collection; empty if the result is one file
	Position    int    // in the list of the collection's members
	URL         string
}

// Name returns ID or ID/PATH.
func (s Source) Name() string {
	if s.Member == "" {
		return s.Result
	}
	return s.Result + "/" + s.Member
}

// ResultFile describes a result that is one file, for a path of the caller's choice.
func ResultFile(job string, r userapi.Result, path string) *delivery.File {
	source := Source{Job: job, Result: r.ID, URL: r.URL}
	return &delivery.File{Path: path, SHA256: r.SHA256, Size: r.Size, Modified: r.Modified, Source: source}
}

// MemberFile is ResultFile for the member of a collection at a position of its list.
func MemberFile(job, result string, position int, m userapi.Member, path string) *delivery.File {
	source := Source{Job: job, Result: result, Member: m.Path, Position: position, URL: m.URL}
	return &delivery.File{Path: path, SHA256: m.SHA256, Size: m.Size, Modified: m.Modified, Change: m.Change, Source: source}
}

// Fetch implements delivery.Delivery.Fetch. Members that follow each other share their requests. progress gets each
// further number of bytes, also from several goroutines.
func Fetch(ctx context.Context, c *userapi.Client, staging string, files []*delivery.File, progress func(int64)) error {
	root, err := os.OpenRoot(staging)
	if err != nil {
		return err
	}
	defer root.Close()

	files = slices.SortedFunc(slices.Values(files), func(a, b *delivery.File) int {
		s, t := a.Source.(Source), b.Source.(Source)
		return cmp.Or(strings.Compare(s.Job, t.Job), strings.Compare(s.Result, t.Result), s.Position-t.Position)
	})
	for len(files) > 0 {
		first := files[0].Source.(Source)
		run := userapi.MemberDownloads{Job: first.Job, Result: first.Result, Offset: first.Position}
		for _, f := range files {
			source := f.Source.(Source)
			if source.Job != run.Job || source.Result != run.Result || source.Position != run.Offset+len(run.Files) {
				break
			}
			run.Files = append(run.Files, downloadOf(f, progress))
		}
		run.Done = func(i int, _ bool) { run.Files[i].Progress(run.Files[i].Size) } // it may have been staged earlier

		if err := c.DownloadMembers(ctx, root, run); err != nil {
			return err
		}
		files = files[len(run.Files):]
	}
	return nil
}

func downloadOf(f *delivery.File, progress func(int64)) userapi.Download {
	d := userapi.Download{Name: f.Staged, URL: f.Source.(Source).URL, SHA256: f.SHA256, Size: f.Size, Replace: true}
	before := int64(0)
	d.Progress = func(n int64) {
		progress(n - before)
		before = n
	}
	return d
}
