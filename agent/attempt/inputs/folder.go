package inputs

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/jobfile"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/filelist"
)

// fetchList returns the list of an input that is a folder or a collection.
func fetchList(ctx context.Context, j *job.Job, in *input) (filelist.List, error) {
	if err := j.Fetch(ctx, in.SHA256, in.ListSize); err != nil {
		return nil, fmt.Errorf("fetch input %s: %w", in.Name, err)
	}
	var text strings.Builder
	err := j.Cache.Use(in.SHA256, func(src *os.File) error { return staging.CopyVerified(ctx, &text, src, in.SHA256) })
	if err != nil {
		return nil, placeFailure(ctx, in, err)
	}
	list, err := filelist.Parse(text.String())
	if err != nil {
		return nil, job.FailInputf(definition.ClassTransfer, "input %s: %v", in.Name, err)
	}
	return list, nil
}

// placeFolder puts such an input at in.path.
func (s *Stager) placeFolder(ctx context.Context, in *input) error {
	list, err := fetchList(ctx, s.Job, in)
	if err != nil {
		return err
	}

	left := list.Root()
	if in.def.Multiplicity.Many() {
		left = list.Parent()
		for _, item := range list.Items() {
			in.items = append(in.items, strings.TrimSuffix(item[0].Path[len(left):], "/"))
		}
	}
	root, err := jobfile.CreateFolder(string(s.Dir), in.path)
	if err != nil {
		return placeFailure(ctx, in, err)
	}
	defer root.Close()
	err = s.placeMembers(ctx, in, root, list, left)
	in.transfer.Files, in.transfer.End = int64(list.Files()), time.Now().UTC()
	return err
}

// makeWritable lets the code change all files in a folder.
func makeWritable(root *os.Root) error {
	return fs.WalkDir(jobfile.FS(root), ".", func(p string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			err = root.Chmod(p, 0o644)
		}
		return err
	})
}
