package reproduce

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"consort/shared/delivery"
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
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return 0, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return 0, err
	}
	defer root.Close()

	r.separateSteps()
	var asked []userapi.StudyFile
	var names []string
	var renamed tally
	storeOf, taken := r.takenDatasets(root)
	for _, f := range r.last {
		usual := path.Clean(f.place)
		name := visibleName(usual)
		if store := storeOf(f); taken[store] { // or it would mix two versions
			name = visibleName(store + "." + f.Job + strings.TrimPrefix(usual, store))
		}
		if sum, exists := hashIn(root, name); exists && sum != f.SHA256 {
			name = strings.TrimSuffix(name, path.Ext(name)) + "." + f.Job + path.Ext(name)
		}
		if name != usual {
			renamed.add("Saved under another name, because the original name is already in use or is that of a "+
				"hidden file", name)
		}
		if sum, _ := hashIn(root, name); sum != f.SHA256 {
			asked, names = append(asked, f.StudyFile), append(names, name)
		}
	}
	for _, line := range renamed.lines() {
		r.Notef("%s", line)
	}
	return len(r.last), readFiles(ctx, r.Client, asked, func(i int, from io.Reader) error {
		return saveFile(root, names[i], asked[i].SHA256, from)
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
	r.Notef("Two steps have results with the same name, so each step gets its own directory.")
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
	if delivery.IsMetadata(name) {
		return visibleName(dir) + name
	}
	p = strings.Replace(p, script.AboveDir+"/", script.OutsideDir+"/", 1)
	return strings.ReplaceAll("/"+p, "/.", "/~.")[1:]
}

// takenDatasets returns a function for the dataset that has a result, and the datasets that exist in a folder already.
func (r *Run) takenDatasets(root *os.Root) (func(lastFile) string, map[string]bool) {
	var paths []string
	for _, f := range r.last {
		paths = append(paths, path.Clean(f.place))
	}
	datasets := delivery.FindDatasets(paths)

	taken := map[string]bool{}
	for dir := range datasets {
		_, taken[dir] = hashIn(root, visibleName(dir))
	}
	return func(f lastFile) string { return datasets.Of(path.Clean(f.place)) }, taken
}

func hashIn(root *os.Root, name string) (sha string, exists bool) {
	sum := sha256.New()
	if info, err := root.Lstat(name); err != nil || !info.Mode().IsRegular() {
		return "", !errors.Is(err, fs.ErrNotExist)
	}
	_ = copyFrom(sum, func() (io.ReadCloser, error) { return root.Open(name) }) // then it counts as another file
	return fmt.Sprintf("%x", sum.Sum(nil)), true
}

func saveFile(root *os.Root, name, sha string, from io.Reader) error {
	if err := root.MkdirAll(path.Dir(name), 0o777); err != nil {
		return err
	}
	f, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	sum := sha256.New()
	_, err = io.Copy(io.MultiWriter(f, sum), from)
	if err = cmp.Or(err, f.Close()); err != nil || fmt.Sprintf("%x", sum.Sum(nil)) != sha {
		return errors.Join(cmp.Or(err, errors.New(name+" was damaged during the download")), root.Remove(name))
	}
	return nil
}
