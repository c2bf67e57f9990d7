package attempt

import (
	"io/fs"
	"slices"
	"strconv"
	"time"

	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// inputTime returns the time of modification of all inputs. It is the same at each site and in each part, whichever
// file arrived first. It is before all that the code writes, even if the clock of a site is wrong by hours.
func (a *Attempt) inputTime() time.Time {
	return a.lease.Created.Truncate(time.Second).Add(-24 * time.Hour)
}

// dateGivenFiles sets the times of all that is in the working directory before the code runs. The files of the
// definition are older than the inputs, and configuration files newer, as a program like make expects.
func (a *Attempt) dateGivenFiles(d *definition.Definition) error {
	work, err := jobfile.OpenFolder(string(a.dir), a.dir.work())
	if err != nil {
		return err
	}
	defer work.Close()

	after := map[string]time.Duration{}
	for _, name := range d.Files {
		after[name] = -time.Second
	}
	for _, c := range d.Config {
		after[c.File] = time.Second
	}
	return fs.WalkDir(jobfile.FS(work), ".", func(p string, e fs.DirEntry, err error) error {
		if err != nil || p == "." || e.Type() == fs.ModeSymlink { // a link can lead to a data folder of the site
			return err
		}
		return work.Chtimes(p, time.Time{}, a.inputTime().Add(after[p]))
	})
}

// untouchedInputs returns definition.WorkFolder.Untouched.
func (a *Attempt) untouchedInputs(d *definition.Definition, work definition.WorkFolder) map[string]bool {
	untouched := map[string]bool{}
	for _, p := range pathsInWorkFolder(d, work) {
		untouched[p] = a.isUntouched(work.FS, p)
	}
	return untouched
}

// isUntouched reports whether an input, with all that is in it, still has the time that dateGivenFiles gave it.
func (a *Attempt) isUntouched(work fs.FS, input string) bool {
	return fs.WalkDir(work, input, func(_ string, e fs.DirEntry, err error) error {
		if err != nil || e.Type() == fs.ModeSymlink {
			return err
		}
		info, err := e.Info()
		if err == nil && !info.ModTime().Equal(a.inputTime()) {
			return fs.ErrExist
		}
		return err
	}) == nil
}

// pathsInWorkFolder returns the files and folders of the inputs with file = "./".
func pathsInWorkFolder(d *definition.Definition, work definition.WorkFolder) (paths []string) {
	for _, in := range d.Inputs {
		if in.InWorkFolder() {
			paths = append(paths, work.Placed[in.Name]...)
		}
	}
	return slices.DeleteFunc(paths, func(p string) bool { return !fs.ValidPath(p) })
}

// noteChangedInputs names the inputs that a pattern such as *.fits delivers. No other name would have kept them away
// from it, so the code may have overwritten them by accident.
func (a *Attempt) noteChangedInputs(
	d *definition.Definition, work definition.WorkFolder, values definition.Values, matches []definition.Match,
) {
	var changed []string
	for i, m := range matches {
		if o := &d.Outputs[i]; d.Input(o.NameFrom) != nil || d.ChosenName(o, values) != "" {
			continue
		}
		for _, f := range m.Files {
			if isUntouched, isInput := work.Untouched[f.Path]; isInput && !isUntouched {
				changed = append(changed, strconv.Quote(f.Path))
			}
		}
	}
	a.noteList(siteapi.InputNote+"s were changed or overwritten by the code, and a pattern delivers them", changed, "")
}
