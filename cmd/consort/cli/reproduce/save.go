package reproduce

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/study"
	"consort/shared/userapi"
)

// lastFile is a result of a step for which the crate was made.
type lastFile struct {
	userapi.StudyFile
	place string
	step  int
}

// Save writes the new results of the last steps into a folder, and returns their number. A stranger has chosen their
// names, so they replace no file, and none is hidden or executable.
func (r *Run) Save(ctx context.Context, dir string) (int, error) {
	if len(r.last) == 0 {
		return 0, nil
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return 0, err
	}

	r.separateSteps()
	var renamed Tally
	const why = "Saved under another name, because the original name is already in use or is that of a hidden file"
	d := &delivery.Delivery{Job: notInName.ReplaceAllString(r.last[0].Job, "_"), Dir: dir, Policy: delivery.Avoid, IsPlain: true}
	for _, f := range r.last {
		name := visibleName(path.Clean(f.place))
		if !filepath.IsLocal(name) {
			return 0, fmt.Errorf("%q is not a valid file name", f.place)
		}
		switch place := path.Clean(f.place); name {
		case place:
		case withOutsideDir(place):
			renamed.Add("Results that a job wrote above its working directory are saved as", name)
		default:
			renamed.Add(why, name)
		}
		d.Files = append(d.Files, &delivery.File{Path: name, SHA256: f.SHA256, Size: f.Size, Source: f.StudyFile})
	}
	d.Fetch = func(staging string, files []*delivery.File) error { return r.stage(ctx, staging, files) }

	report, err := d.Run(ctx)
	for _, local := range report.Paths[delivery.BesideEdited] {
		renamed.Add(why, strings.TrimPrefix(local, dir+string(filepath.Separator)))
	}
	for _, line := range renamed.Lines() {
		r.Notef("%s", line)
	}
	return len(r.last), err
}

// stage implements delivery.Delivery.Fetch.
func (r *Run) stage(ctx context.Context, staging string, files []*delivery.File) error {
	var asked []userapi.StudyFile
	for _, f := range files {
		asked = append(asked, f.Source.(userapi.StudyFile))
	}
	return ReadFiles(ctx, r.Client, asked, func(i int, from io.Reader) error {
		staged, err := os.Create(filepath.Join(staging, files[i].Staged))
		if err != nil {
			return err
		}
		sum := sha256.New()
		_, err = io.Copy(io.MultiWriter(staged, sum), from)
		if err == nil && fmt.Sprintf("%x", sum.Sum(nil)) != files[i].SHA256 {
			err = errors.New(files[i].Path + " was damaged during the download")
		}
		return cmp.Or(err, staged.Close())
	})
}

// separateSteps gives each step a folder of its own if two steps use one name.
func (r *Run) separateSteps() {
	if !haveCollision(r.last) {
		return
	}
	for i, f := range r.last {
		name := notInName.ReplaceAllString(study.StepName(&r.Crate.Steps[f.step]), "_")
		r.last[i].place = fmt.Sprintf("%d-%.40s/%s", f.step+1, name, f.place)
	}
}

// haveCollision reports whether one step's file is another step's file or directory, also on a disk that ignores case.
func haveCollision(files []lastFile) bool {
	key := func(f lastFile) string { return strings.ToLower(visibleName(path.Clean(f.place))) }
	steps := map[string]int{}
	for _, f := range files {
		steps[key(f)] = f.step
	}
	for _, f := range files {
		for p := key(f); p != path.Dir(p); p = path.Dir(p) {
			if step, isFile := steps[p]; isFile && step != f.step {
				return true
			}
		}
	}
	return false
}

// visibleName changes the hidden names in a path, except those without which a dataset cannot be read.
func visibleName(p string) string {
	dir, name := path.Split(p)
	if filelist.IsMetadata(name) {
		return visibleName(dir) + name
	}
	return strings.ReplaceAll("/"+withOutsideDir(p), "/.", "/~.")[1:]
}

func withOutsideDir(p string) string {
	return strings.Replace(p, script.AboveDir+"/", script.OutsideDir+"/", 1)
}
